# Settings of an Odradek node. This file contains every setting with its default as a comment.
# To change a setting, remove the # before its name.
# The environment variable ODRADEK_SECTION__NAME and the flag --set section.name=value also set the setting section.name.
# Flags override environment variables, and environment variables override this file.
# Durations and sizes need a unit: 100ms 5s 10m 2h 7d, 64KiB 8MiB 1GiB.
# `odradek server --config FILE --print-config` prints the value of every setting, and the source of the value.

node:
  # Node id, unique in the cluster. The id of a node never changes.
  #id: 1

  # Roles of this node: quorum (a voter of the metadata quorum), broker (stores partitions), or both.
  # Empty: the node keeps its previous roles, or has both roles if the data folder is new.
  #roles: []

broker:
  # Rack or zone of the broker. The cluster places the replicas of a partition in different racks. Empty: unknown.
  #rack: ""

  # Maximum bytes per second that the broker sends to replicas that are not in sync.
  # If this transfer delays producers, the broker reduces the rate.
  # Exception: so that these replicas can catch up, the broker always sends faster than producers write,
  # even if the rate then exceeds this maximum.
  #catch_up_rate: 32MiB

  # Bytes per second that the broker reads from its disk to find damaged records (scrubbing). 0B: no scrubbing.
  #scrub_rate: 4MiB

  # Minimum time from the start of one scrub to the start of the next. A scrub checks all logs of the broker for damage.
  #scrub_interval: 1h

  # Bytes per second that the broker reads to compact topics with cleanup.policy=compact. 0B: no compaction.
  #compaction_rate: 16MiB

  # Maximum memory for the keys of the partition that is being compacted. A key needs about 21 bytes.
  # If the keys of a partition need more memory, the broker compacts the partition in several steps.
  #compaction_memory: 64MiB

  # Interval at which the broker checks whether a log needs compaction.
  #compaction_interval: 15s

  # Minimum free space on the disk of the broker. 0B: the broker can fill the disk.
  # If less space is free, the broker rejects new records. Clients can still read records and delete topics.
  #disk_reserve: 64MiB

data:
  # Data folder of this node. The node creates the folder if it does not exist.
  # Only one process at a time can use the folder.
  #path: ./data/node

api:
  # Address on which this node listens for clients. Port 0 selects a free port.
  #listen: 127.0.0.1:7081

  # Address that clients use to reach this node, if it differs from api.listen.
  #advertise: ""

peer:
  # Address on which this node listens for other nodes. Clients must not be able to reach this address.
  #listen: 127.0.0.1:7181

  # Address that other nodes use to reach this node, if it differs from peer.listen.
  # If quorum.voters contains another address for this node, the other nodes use that address.
  #advertise: ""

kafka:
  # Address on which this broker listens for Kafka clients, such as 127.0.0.1:9092.
  # none: the broker does not accept Kafka clients.
  #listen: none

  # Address that Kafka clients use to reach this broker, if it differs from kafka.listen.
  #advertise: ""

http:
  # HTTP address that serves the JSON API and the pages /metrics (for Prometheus), /healthz and /readyz.
  # auto: the address of api.listen, with 200 added to the port. none: the node has no HTTP port.
  # The pages contain topic names, so do not make the pages public.
  #listen: auto

  # true: clients of the HTTP port can change the cluster and write records, if their permissions allow this.
  # false: clients of the HTTP port can only read, unless this port listens on a loopback address.
  #allow_changes: false

metrics:
  # true: /metrics contains about ten metrics for each partition. false: /metrics contains only totals of all partitions.
  #partitions: true

quorum:
  # Voters of the metadata quorum at the first start of the cluster, including this node.
  # Each voter is written as ID@HOST:PORT with its peer address, such as 1@127.0.0.1:7181.
  # All voters need the same list. Empty: this node is the only voter.
  # After the first start, the quorum stores the list of its voters itself.
  # On a broker-only node, the list must contain at least one voter.
  #voters: []

  # Interval at which the leader of the quorum sends heartbeats to the other voters.
  #heartbeat: 100ms

  # Minimum time that a voter waits for a heartbeat before it starts an election. The value must be at least 2 * quorum.heartbeat.
  #election_timeout_min: 300ms

  # Maximum time that a voter waits for a heartbeat before it starts an election.
  # Each voter waits for a random time between the minimum and the maximum.
  # Two voters therefore rarely start an election at the same time.
  #election_timeout_max: 600ms

limits:
  # Maximum size of a gRPC message that this node accepts. All nodes need the same value.
  # If the value is less than 2MiB, set the producer option recordBytesMax (client library) below its default of 1MiB.
  #message_size: 8MiB

  # Maximum total number of calls and streams in progress. The node rejects further calls with LIMIT_REACHED.
  # One connection can use at most 1/16 of this number or 8 calls, whichever is larger.
  # One remote address can use at most half of this number, unless it is a loopback address.
  # The limits per connection and per address are lower while other clients have many calls in progress.
  # An idle stream uses about 18 kB of memory.
  #calls_open: 16384

  # Maximum number of connections to one listener, such as api.listen.
  # One remote address can use at most half of this number, and less while other addresses have many connections.
  # At the limit, a new connection replaces the connection that was idle for the longest time.
  #connections: 4096

  # Maximum memory for the requests of one connection: incomplete messages, and batches that are not acknowledged yet.
  # The node rejects further requests with LIMIT_REACHED or RESOURCE_EXHAUSTED.
  #connection_memory: 64MiB

  # Maximum memory for the requests and responses of all connections of a listener.
  # If unread responses occupy half of this memory, the node closes one connection.
  # The node chooses the connection on which the client has read nothing for the longest time.
  #memory: 512MiB

log:
  # Minimum level of log messages.
  #level: info

  # Format of log messages: json, pretty (readable text), or auto (pretty on a terminal, json elsewhere).
  #format: auto

stop:
  # Time that running calls get to finish after the first SIGTERM or SIGINT. A second signal stops the node immediately.
  #grace: 5s

security:
  # Folder with the certificates of this node, created by `odradek security init` or `odradek security join`.
  # With certificates, all ports use TLS. Other nodes and clients then need a certificate from the same CA.
  # Without certificates, the node listens only on loopback addresses.
  #path: ""

  # Issuer of the tokens (JWT) with which clients can log in: the value of the claim `iss`.
  # Empty: clients cannot log in with tokens.
  #token_issuer: ""

  # Audience of the tokens: the claim `aud` of each token must contain this value.
  #token_audience: ""

  # Path or https URL of the file with the public keys of the issuer (JWKS).
  # The node reads the file every minute.
  #token_keys: ""

  # Token claim that contains the user name. Choose a claim whose value the users cannot change.
  #token_user: sub

  # true: the node also accepts clients and nodes without TLS. Use true only while you migrate a running cluster to TLS.
  # Clients and nodes without TLS have full access. cluster/README.md describes the migration.
  #accept_plaintext: false

  # DANGER. true: a node without certificates can listen on addresses that other machines can reach.
  # Every client that reaches a listener then has full access.
  #allow_insecure_network: false
