/**
 * Opens damaged Raft stores in a separate process, because LevelDB is native code. A damaged table may crash native
 * code and its process.
 */
import { layOut, tryOpen, type BitFlipTemplate } from './bit-flip-template.ts';

export interface BitFlip {
  readonly path: string;
  readonly bit: number;
}

export type WorkerRequest =
  | { readonly type: 'template'; readonly root: string; readonly template: BitFlipTemplate }
  | { readonly type: 'flips'; readonly flips: readonly BitFlip[] };

export interface WorkerReply {
  readonly flip: BitFlip;
  readonly outcome: FlipOutcome;
  readonly message: string;
}

/** `wrong` means that the store has another or a shorter state, or that the error contains no instructions. */
export type FlipOutcome = 'refused' | 'repaired' | 'carried nothing' | 'wrong' | 'process died';

let root = '';
let template: BitFlipTemplate | undefined;

async function judge(flip: BitFlip): Promise<{ readonly outcome: FlipOutcome; readonly message: string }> {
  if (template === undefined) throw new Error('the template arrives first');
  await layOut(root, template, flip);
  const first = await tryOpen(root);
  // The second start must reject the same damage as the first start, or have the same state.
  const second = await tryOpen(root);
  if (first.type === 'refused') {
    const hasAdvice = first.message.includes('again with an empty directory');
    const isSteady = second.type === 'refused' || second.fingerprint === template.fingerprint;
    return { outcome: hasAdvice && isSteady ? 'refused' : 'wrong', message: first.message };
  }
  if (first.fingerprint !== template.fingerprint) return { outcome: 'wrong', message: first.fingerprint };
  if (second.type === 'refused' || second.fingerprint !== template.fingerprint)
    return { outcome: 'wrong', message: `the second start: ${JSON.stringify(second)}` };
  return { outcome: first.recovery === 'agree' ? 'carried nothing' : 'repaired', message: first.recovery };
}

async function answer(request: WorkerRequest): Promise<void> {
  if (request.type === 'template') {
    ({ root } = request);
    template = {
      fingerprint: request.template.fingerprint,
      files: request.template.files.map(({ path, bytes }) => ({ path, bytes: Buffer.from(bytes) })),
    };
    return;
  }
  for (const flip of request.flips) {
    const reply: WorkerReply = { flip, ...(await judge(flip)) };
    process.send?.(reply);
  }
}

let last = Promise.resolve();
process.on('message', (request: WorkerRequest) => {
  last = last.then(() => answer(request));
});
