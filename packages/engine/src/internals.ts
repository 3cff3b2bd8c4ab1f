/** Exports the engine's individual codecs for the fuzzer. This is not a public API: the names can change without notice. */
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
