/** A log that several servers share, stored in an external system. */
export type {
  LogPositionRange,
  SharedLogStore,
  BeforeLogOpenHook,
  LogPutOutcome,
  SharedFiles,
  StoredLogEntry,
} from "./shared-log-store.ts";
export { FileIncompleteError } from "./shared-log-store.ts";
export {
  decodeLogEntry,
  divergedLogError,
  encodeSharedLogEntry,
  ZERO_ENTRY_HASH,
  ZERO_HASH_BYTES,
} from "./entry-codec.ts";
export {
  newPartitionMarkerId,
  putPartitionMarker,
  readLogPartitionMarker,
  type PartitionLayoutMarker,
} from "./partition-marker.ts";
export {
  type DatabaseLogin,
  type DatabasePasswordProvider,
  isDatabaseLoginOption,
  parseDatabaseLogin,
} from "./database-login.ts";
export { APPEND_TIMEOUT_OPTIONS, parseAppendTimeout } from "./append-timeout.ts";
export { connectToAnyHost } from "./host-selection.ts";
export { rechunk } from "./rechunk.ts";
export { scanForGaps } from "./scan-for-gaps.ts";
export { LogMovedError, SharedLog, type SharedLogOptions, LOG_NONEMPTY_KEY } from "./shared-log.ts";
