/**
 * Opens a data directory: first its lock, which gives this process exclusive use, then the checkpoint store, then the log.
 * The log is given the store's position, so that a log that ends before that position is recognized as damaged.
 */

import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { validateDataPaths } from "./data-path-check.ts";
import { lockDirectory, type DirectoryLock } from "./directory-lock.ts";
import { errorMessage } from "./error-message.ts";
import { LogPositionWriter, readDurableTailFile, requireLogOrCheckpoint } from "./log-position.ts";
import { EmbeddedLog } from "./log/embedded-log.ts";
import { NodeDisk } from "./log/node-disk.ts";
import { requireDirectoryNotMoved } from "./moved-directory.ts";
import { requireOnePartition } from "./partition-layout.ts";
import { SqliteStore } from "./store/sqlite-store.ts";
import { FILE_MODE } from "./system-files.ts";

export { DirectoryLockedError } from "./directory-lock.ts";
export { DirectoryObstructedError, validateDataPaths } from "./data-path-check.ts";
export {
  createPartitionLayout,
  partitionDirectories,
  partitionDirectory,
  readLayoutFile,
  requirePartitionLayoutFile,
  requireOnePartition,
  requirePartitionData,
  writeLayoutFile,
  writePlaceholderStore,
  type LayoutFileData,
} from "./partition-layout.ts";

/**
 * The marker file that exists while an engine is using the directory, so that the next start can distinguish a crash from a
 * clean stop. That distinction is used only to identify invocations that crash the process, so the engine still runs if the
 * file cannot be written.
 */
const RUNNING_FILE = "running";

export type DataDirectory = {
  readonly lock: DirectoryLock;
  readonly store: SqliteStore;
  readonly log: EmbeddedLog;
  /** True if the previous process did not stop cleanly. If the marker file is lost, one crash goes uncounted. */
  readonly wasCrash: boolean;
  /** Records that the engine was closed. This counts as a clean stop unless the engine had failed. Does not throw. */
  recordShutdown(health: { readonly status: string }): void;
  close(): Promise<void>;
};

export type DataDirectoryOptions = {
  /** Opens a directory that is marked as moved, to finish the interrupted move. */
  readonly allowMoved?: boolean;
  readonly segmentBytes?: number;
  readonly onWarning?: (message: string) => void;
};

export async function openDataDirectory(
  dir: string,
  options: DataDirectoryOptions = {},
): Promise<DataDirectory> {
  validateDataPaths(dir);
  // The directory's own entry must be durable before anything in it is acknowledged. Otherwise a power cut could remove the
  // whole directory.
  new NodeDisk().makeDirectory(dir);
  // Closes the opened parts in reverse order, either when the directory is closed or when a later part fails to open.
  await using opened = new AsyncDisposableStack();
  const lock = await lockDirectory(dir);
  opened.defer(() => lock.release());
  requireOnePartition(dir);
  if (options.allowMoved !== true) requireDirectoryNotMoved(dir);
  const onWarning = options.onWarning ?? console.warn;
  const tailWitness = readDurableTailFile(dir);
  if (tailWitness !== undefined) requireLogOrCheckpoint(dir, tailWitness);
  const store = await SqliteStore.open({ dir, onNotice: onWarning });
  opened.defer(() => store.close());
  const position = new LogPositionWriter(dir);
  opened.defer(() => position.close());
  const log = await EmbeddedLog.open({
    dir: join(dir, "log"),
    minimumTail: store.appliedPosition(),
    tailWitness,
    onDurable: (tail) => position.record(tail),
    ...(options.segmentBytes === undefined ? {} : { segmentBytes: options.segmentBytes }),
  });
  opened.defer(() => log.close());
  const marker = join(dir, RUNNING_FILE);
  const wasCrash = existsSync(marker);
  if (!wasCrash) setRunningMarker(marker, true, onWarning);
  const all = opened.move();
  return {
    lock,
    store,
    log,
    wasCrash,
    recordShutdown: ({ status }) => {
      if (status !== "failed") setRunningMarker(marker, false, onWarning);
    },
    close: () => all.disposeAsync(),
  };
}

function setRunningMarker(path: string, isRunning: boolean, onWarning: (message: string) => void): void {
  try {
    if (isRunning) writeFileSync(path, "", { mode: FILE_MODE });
    else rmSync(path, { force: true });
  } catch (error) {
    const consequence = isRunning
      ? "cannot be written, so a crash of this process will not be detected"
      : "cannot be removed, so the next start will treat this shutdown as a crash";
    onWarning(`${path} ${consequence}: ${errorMessage(error)}`);
  }
}
