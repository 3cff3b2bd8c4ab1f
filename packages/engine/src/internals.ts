/** Exports engine internals for the fuzzer and for tests. This is not a public API: the names can change without notice. */
export { decodeInvocation, encodeInvocation } from "./codec/invocation-codec.ts";
export { decodeJournalChunk, encodeJournalChunk } from "./codec/journal-codec.ts";
export {
  decodeDeployment,
  decodeInbox,
  decodeMeta,
  decodeObjectRow,
  decodeTimer,
  encodeDeployment,
  encodeInbox,
  encodeMeta,
  encodeObjectRow,
  encodeTimer,
} from "./codec/row-codec.ts";
export type { Invocation, JournalEntry, ObjectRow } from "./rows.ts";
export { REPLY_BYTES_MAX } from "./settings.ts";
export { sendToPartition } from "./rules/partitions/partition-outbox.ts";
