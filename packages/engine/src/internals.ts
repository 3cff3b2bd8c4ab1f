/** Exports engine internals for the fuzzer and for tests. This is not a public API: the names can change without notice. */
export { decodeInvocation, encodeInvocation } from "./codec/invocation-codec.ts";
export { decodeJournalChunk, encodeJournalChunk } from "./codec/journal-codec.ts";
export {
  decodeDeployment,
  decodeInboxRow,
  decodePartitionMetaRow,
  decodeObjectRow,
  decodeTimer,
  encodeDeployment,
  encodeInboxRow,
  encodePartitionMetaRow,
  encodeObjectRow,
  encodeTimer,
} from "./codec/row-codec.ts";
export type { Invocation, JournalEntry, ObjectRow } from "./rows.ts";
export { RECEIVE_REPLY_BUDGET_BYTES } from "./settings.ts";
export { sendToPartition } from "./rules/partitions/partition-outbox.ts";
export { encodePartitionMessage } from "./codec/partition-message-codec.ts";
export { editObject } from "./rules/dispatch/object-locks.ts";
