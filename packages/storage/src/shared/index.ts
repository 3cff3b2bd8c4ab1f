/** A log that several servers share, stored in an external system. */
export type {
  EntryRange,
  EntryStore,
  BeforeLogOpenHook,
  PutOutcome,
  SharedFiles,
  StoredEntry,
} from "./entry-store.ts";
export { FileIncompleteError } from "./entry-store.ts";
export { decodeEntry, NO_HASH_BYTES } from "./entry-codec.ts";
export {
  newPartitionMarkerId,
  putPartitionMarker,
  readPartitionMarker,
  type PartitionMarker,
} from "./partition-marker.ts";
export { rechunk } from "./rechunk.ts";
export { scanForGaps } from "./scan-for-gaps.ts";
export { LogMovedError, SharedLog, LOG_NONEMPTY_KEY } from "./shared-log.ts";
