# Builds, tests and runs Odradek. `make` without a target lists the targets. The requirements are Node.js 20.19 or later,
# npm and make. Each target installs the packages and builds the files that it needs.
.DEFAULT_GOAL := help
SHELL := bash
# Without --norc, bash reads ~/.bashrc when standard input is a socket, and stops at the first unset variable there.
.SHELLFLAGS := --norc -euo pipefail -c
BIN := node_modules/.bin
# npm writes this file at the end of an installation.
INSTALLED := node_modules/.package-lock.json
GENERATED := src/wire/generated/descriptors.binpb
PROGRAM := dist/bin/main.js
# If ODRADEK_LOCAL_PROGRAM names another program, the cluster targets run that program and build nothing.
BUILT := $(if $(ODRADEK_LOCAL_PROGRAM),,$(PROGRAM))

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s:\n", substr($$0, 5) } /^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile

##@ Run a cluster on this machine

.PHONY: dev
dev: $(BUILT) ## Run a whole cluster in this terminal until ctrl-C: [BROKERS=3]
	@node $(or $(BUILT),$(ODRADEK_LOCAL_PROGRAM)) dev $(if $(BROKERS),--brokers $(BROKERS))

.PHONY: quorum
quorum: $(BUILT) ## Start three nodes on this machine, each a voter and a broker: [VOTERS=n]
	@node cluster/local.mjs quorum $(VOTERS)

.PHONY: up
up: $(BUILT) ## Start three voters and three separate brokers on this machine: [BROKERS=n]
	@node cluster/local.mjs up $(BROKERS)

.PHONY: status
status: ## Print the processes, leaders, in-sync replicas and problems of the local cluster
	@node cluster/local.mjs status

.PHONY: demo-failover
demo-failover: $(BUILT) ## Kill leaders while records are written, and verify that no record is lost
	@node cluster/local.mjs demo-failover

.PHONY: logs
logs: ## Print the end of all logs; on a terminal, follow them until ctrl-C
	@node cluster/local.mjs logs

.PHONY: down
down: ## Stop the local cluster; the data stays
	@node cluster/local.mjs down

##@ Develop Odradek

.PHONY: setup
setup: ## Install all packages and build again
	$(install)
	@$(MAKE) --no-print-directory build

install = npm ci --ignore-scripts --include=dev --no-global --location=project --no-audit --no-fund

$(INSTALLED):
	@echo 'Installing packages with npm'
	@$(install)

$(GENERATED): $(shell find proto -name '*.proto' -o -name generate.mjs) | $(INSTALLED)
	@echo 'Generating the protobuf code'
	@node proto/generate.mjs

$(PROGRAM): $(shell find src package.json tsconfig.json -type f -not -path '*/generated/*') $(GENERATED)
	@$(MAKE) --no-print-directory build

sweep sweep-log sim chaos hostile console python bench bench-peers bench-parts gate gate-quick coverage mutants: $(GENERATED)
bench-parts: $(PROGRAM)

.PHONY: proto
proto: | $(INSTALLED) ## Generate the protobuf code and descriptors
	node proto/generate.mjs

.PHONY: build
build: $(GENERATED) ## Compile the program to dist/
	@echo 'Building Odradek; this can take two minutes on a busy machine'
	@rm -rf build/dist
	@$(BIN)/tsc -p src/tsconfig.json --outDir build/dist
	@node proto/generate.mjs --into build/dist
	@node src/bundle-library.mjs build/dist
	@node src/bundle.mjs build/dist/bin
	@node src/bundle-console.mjs build/dist/console
	@# The previous program works until the new program is complete.
	@chmod +x build/dist/bin/main.js && rm -rf dist && mv build/dist dist
	@# So that `npx odradek` finds the command in this folder.
	@ln -sf ../../dist/bin/main.js $(BIN)/odradek

.PHONY: release
release: build ## Create the npm package, the files for the container image, and their checksums in build/release
	@node cluster/release.mjs

.PHONY: check
check: $(GENERATED) ## Check format, types, lint rules, unused code, project rules and the proto files
	$(BIN)/oxfmt --check
	$(BIN)/tsc -p tsconfig.json
	$(BIN)/tsc -p src/console/tsconfig.json
	$(BIN)/oxlint --deny-warnings src test vitest.config.ts
	$(BIN)/knip
	$(BIN)/buf lint proto
	$(BIN)/buf breaking proto --against proto/released.binpb
	$(BIN)/vitest run test/tidy

.PHONY: test
test: check ## Run the checks and all fast tests; the results are in build/test-results.json
	rm -f build/test-results.json
	$(BIN)/vitest run --reporter=default --reporter=json --outputFile.json=build/test-results.json

.PHONY: sweep
sweep: ## Test the Raft store with each of its bits flipped, in about ten minutes: [STRIDE=n] flips every n-th bit
	node --import tsx test/bit-flips/main.ts

.PHONY: sweep-log
sweep-log: ## Test a partition log with many kinds of damage, in about ten minutes: [STRIDE=n] tests every n-th case
	node --import tsx test/log-damage/main.ts

.PHONY: sim
sim: ## Run simulations: SEEDS=1000 [FROM=1] [TWICE=1] [SCENARIO=register], or one SEED=x with its trace
	@node --import tsx test/sim/main.ts $(if $(SCENARIO),--scenario $(SCENARIO)) $(if $(SEED),--seed $(SEED)) \
	  $(if $(SEEDS),--seeds $(SEEDS)) $(if $(FROM),--from $(FROM)) $(if $(TWICE),--twice)

.PHONY: sim-cluster
sim-cluster: ## Run simulations of whole clusters: SEEDS=200
	@$(MAKE) --no-print-directory sim SCENARIO=cluster SEEDS=$(or $(SEEDS),200)

.PHONY: chaos
chaos: ## Kill and pause real nodes during writes: [SEED=n] [KIND=name]; test/README.md lists the kinds
	@node --import tsx test/chaos/main.ts

.PHONY: hostile
hostile: ## Test a real broker with misbehaving clients, and measure the effect on other clients: [SECONDS=10] for each, [ONLY=connections], [ONLY=logins]
	@node --import tsx test/hostile/main.ts

.PHONY: console
console: ## Measure the web console in a browser, with 1,000 topics and 5,000 consumer groups: [ONLY=paint,processor,memory,kill] [ACCELERATION=1 MINUTES=60]
	@node --import tsx test/console/main.ts

.PHONY: release-proto
release-proto: ## Store the current proto files as the released version; see proto/README.md
	$(BIN)/buf build proto --exclude-source-info -o proto/released.binpb

.PHONY: python
python: ## Test a Python client that is generated from proto/ (skipped without Python)
	@node --import tsx test/python/main.ts

.PHONY: kafka-clients
kafka-clients: $(PROGRAM) ## Test Kafka's clients and tools with examples: [ONLY=kcat,java] [NODES=3] [BROKERS=host:port] [NODE=path]
	@node --import tsx test/kafka-clients/main.ts

.PHONY: bench
bench: ## Measure throughput, latency and failover times: [SECONDS=60] for each load, [ONLY=latency,failover], [TLS=1] also with TLS
	@# The heap of a broker, for the bare stream that it is compared with: test/speed/machine-limits.ts.
	@node --initial-old-space-size=256 --import tsx test/speed/main.ts

.PHONY: bench-peers
bench-peers: ## Compare Odradek with Kafka, NATS, RabbitMQ and Redis, if they are available: [SECONDS=60] [ONLY=odradek,kafka] [LOADS=perf-test]
	@node --import tsx test/peers/main.ts

.PHONY: bench-parts
bench-parts: ## Measure single components with the programs in test/bench: [ONLY=driver,records]
	@node --import tsx test/bench/main.ts

.PHONY: gate-quick
gate-quick: ## Run the release tests for less than ten minutes, and print the results
	@node --import tsx test/gate/main.ts quick

.PHONY: gate
gate: ## Run the release tests for hours; continues after an interruption: [PART=name,name]
	@node --import tsx test/gate/main.ts

.PHONY: coverage
coverage: ## Measure which lines run in tests and simulations; continues after an interruption
	@node --import tsx test/coverage/main.ts

.PHONY: fix
fix: ## Format and apply safe lint fixes
	$(BIN)/oxfmt
	$(BIN)/oxlint --fix src test vitest.config.ts

.PHONY: clean
clean: ## Delete all build results
	rm -rf dist build src/wire/generated
	@echo 'npx odradek works again after: make build'

.PHONY: mutants
mutants: ## Insert known bugs, one at a time, and verify that a test fails: [ONLY=X07,X08] [SHARE=1/6]
	@node --import tsx test/mutants/main.ts
