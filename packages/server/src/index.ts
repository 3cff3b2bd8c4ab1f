/** Runs Holdfast, either embedded in your own program or as a server. */
export { RecordVersionError } from "@holdfast/engine";
export {
  HoldfastError,
  StreamItems,
  type CancelStreamOptions,
  type DeletedSubscription,
  type EmitResponse,
  type EmitResult,
  type EventToSend,
  type ReadStreamOptions,
  type SendEventOptions,
  type StreamEvent,
  type StreamTokenOptions,
  type ErrorCode,
  type InvocationFilter,
  type InvocationSummary,
  type ScheduleInfo,
  type Schedules,
  type SubscriptionDetail,
  type SubscriptionInfo,
  type Subscriptions,
} from "@holdfast/protocol";
export {
  LogCorruptError,
  LogVersionError,
  SHARED_LOG,
  StoreCorruptError,
  StoreFormatError,
  StoreUpgradeError,
} from "@holdfast/storage";
export {
  BackupDamagedError,
  type BackupManifest,
  BackupVersionError,
  DirectoryDamagedError,
  DirectoryMovedError,
  DirectoryNotEmptyError,
  type PackedBackup,
} from "@holdfast/storage/backup";
export { DirectoryLockedError, DirectoryObstructedError } from "@holdfast/storage/data-directory";
export {
  inspectDataDirectory,
  type DataDirectoryReport,
  type StoreInspection,
} from "@holdfast/storage/doctor";
export { LogMovedError } from "@holdfast/storage/shared";

export { writeBackupFile } from "./backup/backup-place.ts";
export { backUpDirectory, restoreBackup } from "./backup/directory-backup.ts";
export { openBucket, type S3Options } from "./backup/s3-address.ts";
export { type S3Bucket, S3Error } from "./backup/s3.ts";
export type { KafkaOptions } from "./embedded/embedded-kafka.ts";
export type { OutboxOptions } from "./embedded/embedded-outbox.ts";
export { Holdfast, type HoldfastOptions } from "./embedded/holdfast.ts";
export {
  InvocationFailedError,
  LocalClient,
  type LocalCallOptions,
  type LocalHandle,
  type LocalSendOptions,
  type LocalWorkflow,
} from "./embedded/local-client.ts";
export { LocalPromise } from "./embedded/local-promise.ts";
export type { ConsoleOptions } from "./embedded/own-console.ts";
export type { LimitRules } from "./embedded/limit-rules.ts";
export { Engine, type EngineLimits, type EngineOptions } from "./engine/engine.ts";
export { logTo } from "./logging/line-writer.ts";
export type { LogFields, LogLevel, LogLine } from "./logging/log-line.ts";
export { superviseQueries } from "./query/query-supervisor.ts";
export { rehearse, type Rehearsal } from "./rehearsal/rehearse.ts";
export { loadConfig, type Config, type ConfigInput, type LoadedConfig } from "./server/config.ts";
export { copyToDirectory, copyToShared, type Copied, type CopyOptions } from "./server/partitioned-copy.ts";
export type { ClusterPart, RunningServer, ServerOptions } from "./server/running-server.ts";
export { versionInfo } from "./server/served-engine.ts";
export { startServer } from "./server/server.ts";
export { LogUnreachableError } from "./server/shared-log-system.ts";
export type { Setting } from "./server/setting-kinds.ts";
export { environmentName, settings, type SettingKey } from "./server/settings.ts";
