/** The decoders of the engine, one at a time, for the fuzzer. Not for users: these names change without notice. */
export { decodeInvocation, encodeInvocation } from "./codec/invocation-codec.ts";
export { decodeChunk, encodeChunk } from "./codec/journal-codec.ts";
export {
  decodeDeployment,
  decodeInbox,
  decodeMeta,
  decodeObject,
  decodeTimer,
  encodeDeployment,
  encodeInbox,
  encodeMeta,
  encodeObject,
  encodeTimer,
} from "./codec/row-codec.ts";
export type { Invocation, JournalEntry, ObjectRow } from "./rows.ts";
