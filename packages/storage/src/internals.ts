/** Parts of a data directory, for programs that read its files directly or keep them on another disk. */
export { RestoreRecordBuilder } from "./backup/restore-record.ts";
export type { Disk, DiskFile } from "./log/disk.ts";
export { type DirectoryLock, lockDirectory } from "./directory-lock.ts";
export { EmbeddedLog } from "./log/embedded-log.ts";
export { decodeLogFrame, decodeFrameHeader, encodeLogFrame, logFrameSize } from "./log/frame.ts";
export { readLogBatches } from "./log/log-reader.ts";
export { NodeDisk } from "./log/node-disk.ts";
export { measureSyncLatency } from "./log/sync-latency-probe.ts";
export { recoverLog, scanLog } from "./log/recover.ts";
export {
  decodeSegmentHeader,
  encodeSegmentHeader,
  SEGMENT_BYTES_DEFAULT,
  SEGMENT_HEADER_BYTES,
  segmentFileName,
} from "./log/segment.ts";
export { parseJournalChunkKey, JOURNAL_INDEX_BITS } from "./store/journal-chunk-key.ts";
export { STORE_TABLES, unpackRowWrites } from "./store/packed-writes.ts";
export { decompressBlob } from "./store/invocation-rows.ts";
export { SqliteStore } from "./store/sqlite-store.ts";
export { STORE_SCHEMA_SQL } from "./store/store-schema.ts";
export { startWorker } from "./start-worker.ts";
export { isOsCreatedFile } from "./system-files.ts";
