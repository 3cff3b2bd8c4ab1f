/** A log that several servers share, stored in an external system. */
export type {
  EntryRange,
  EntryStore,
  InspectLogs,
  PutOutcome,
  SharedFiles,
  StoredEntry,
} from "./entry-store.ts";
export { FileIncompleteError } from "./entry-store.ts";
export { decodeEntry, NO_MARK_BYTES } from "./entry.ts";
export { EntryMemory, MemoryEntries, type Carry } from "./memory-entries.ts";
export { newMarkerId, putMarker, readMarker, type PartitionMarker } from "./partition-marker.ts";
export { partsOf } from "./parts-of.ts";
export { scanForGaps } from "./scan-for-gaps.ts";
export { LogMovedError, SharedLog, USED } from "./shared-log.ts";
