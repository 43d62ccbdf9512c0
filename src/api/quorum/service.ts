/**
 * odradek.v1.QuorumService: describes the quorum and changes its voters.
 */
import { indexZero } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { CommittedLog } from '../../quorum/committed-log.ts';
import type { QuorumReply, QuorumRefusal, QuorumRequest, QuorumDescription } from '../../quorum/client.ts';
import {
  getQuorumRequestCodec,
  quorumResponseCodec,
  addVoterResponseCodec,
  addVoterRequestCodec,
  removeVoterResponseCodec,
  removeVoterRequestCodec,
  transferLeadershipResponseCodec,
  transferLeadershipRequestCodec,
} from '../../wire/api/quorum.ts';
import type { ApiProblem } from '../server/problems.ts';
import { metadataRecordStream, snapshotStream } from './streams.ts';
import { quorumProblem, refusalProblem } from './problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import type { Service } from '../server/services.ts';
import { unaryMethod } from '../server/methods.ts';

export const quorumServiceName = 'odradek.v1.QuorumService';

export interface QuorumView {
  /** Returns the state of the quorum, or an error while the voter is starting or stopping. */
  describe(): Result<QuorumDescription, ApiProblem>;
  /** `deadlineAtMs` is a time on the monotonic clock of this node. */
  request(call: QuorumRequest, deadlineAtMs: number | undefined): Promise<Result<QuorumReply, ApiProblem>>;
  records(): Result<CommittedLog, ApiProblem>;
  image(): Result<MetadataImage, ApiProblem>;
}

export function quorumService(view: QuorumView): Service {
  const change = async (context: RequestContext, request: QuorumRequest) => {
    const reply = await view.request(request, context.deadlineAtMs);
    const problem = reply.ok ? quorumProblem(reply.value) : reply.problem;
    const { type, ...object } = request;
    context.audit?.onChange(context, { change: type, object, result: problem?.error ?? 'done' });
    if (!reply.ok) return reply;
    return problem === undefined
      ? ok({ index: reply.value.type === 'done' ? reply.value.index : indexZero })
      : refused(problem);
  };
  /**
   * Handles a request with `validate_only`. The real request can still fail later, because the voters may change in the
   * meantime.
   */
  const validate = (findProblem: (voters: QuorumDescription['voters']) => QuorumRefusal | undefined) => {
    const quorum = view.describe();
    if (!quorum.ok) return quorum;
    const problem = findProblem(quorum.value.voters);
    return problem === undefined ? ok({ index: indexZero }) : refused(refusalProblem(problem));
  };
  return {
    name: quorumServiceName,
    methods: {
      GetQuorum: unaryMethod(getQuorumRequestCodec, quorumResponseCodec, () => view.describe()),
      AddVoter: unaryMethod(addVoterRequestCodec, addVoterResponseCodec, (context, { change: added, validateOnly }) =>
        validateOnly
          ? validate((voters) =>
              voters.some(({ voterId }) => voterId === added.voter.voterId) ? { type: 'already-a-voter' } : undefined,
            )
          : change(context, { type: 'change-voters', change: added }),
      ),
      RemoveVoter: unaryMethod(removeVoterRequestCodec, removeVoterResponseCodec, (context, request) => {
        const { change: removed, validateOnly } = request;
        if (!validateOnly) return change(context, { type: 'change-voters', change: removed });
        const isRemoved = ({ voterId, directoryId }: QuorumDescription['voters'][number]): boolean =>
          voterId === removed.voterId && directoryId === removed.directoryId;
        return validate((voters) => {
          if (!voters.some(isRemoved)) return { type: 'not-a-voter' };
          return voters.length === 1 ? { type: 'last-voter' } : undefined;
        });
      }),
      TransferLeadership: unaryMethod(
        transferLeadershipRequestCodec,
        transferLeadershipResponseCodec,
        async (context, { target }) => {
          const done = await change(context, { type: 'transfer', target });
          return done.ok ? ok(undefined) : done;
        },
      ),
      GetMetadataRecords: metadataRecordStream(
        () => view.records(),
        () => view.image(),
      ),
      Snapshot: snapshotStream(() => view.image()),
    },
  };
}
