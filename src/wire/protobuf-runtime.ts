/**
 * Configures protobufjs for the generated code. That code must import this file instead of protobufjs. This file
 * disables `Long`, so protobufjs rounds integers above 2^53. The converters must therefore check the range of every
 * integer.
 *
 * When the generated code sets a field of a oneof, the other fields must be deleted. The function `keepOnly` deletes a
 * field only if it is set. The original function of protobufjs deletes the other fields even if they are not set. These
 * needless deletions took 5 % of the CPU time of a busy voter.
 */
import protobuf from 'protobufjs/minimal.js';

(protobuf.util as { Long: unknown }).Long = null;
protobuf.util.oneOfSetter = (fieldNames) =>
  function keepOnly(this: Record<string, unknown>, name?: string): void {
    for (const other of fieldNames) if (other !== name && Object.hasOwn(this, other)) delete this[other];
  };
protobuf.configure();

export * from 'protobufjs/minimal.js';
// The generated code uses the default export.
export { protobuf as default };
