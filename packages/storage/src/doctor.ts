/**
 * Checks a data directory and reports what is damaged or lost. Writes nothing.
 *
 * Each check depends on the previous one, so they run in this order: the checkpoint is readable, the log after it is
 * readable, and the resulting tables account for every invocation.
 */

import {
  accessSync,
  constants,
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { pathToFileURL } from "node:url";
import { crc32 } from "node:zlib";

import {
  checkLinkInvariants,
  verifyTables,
  readPartitionLinks,
  type PartitionLinkSnapshot,
  decodeRecords,
  RecordVersionError,
  restoreProtectionOf,
  StateMachine,
  Tables,
  type StoreReader,
  type TableCheckReport,
} from "@holdfast/engine";
import { STORE_VERSION } from "@holdfast/engine/versions";

import { validateDataPaths } from "./data-path-check.ts";
import { DirectoryLockedError, lockDirectory } from "./directory-lock.ts";
import { CHECKPOINT_FILE, hasEngineData } from "./engine-data.ts";
import { errorMessage } from "./error-message.ts";
import { readDurableTailFile, requireLogOrCheckpoint } from "./log-position.ts";
import { inspectLog, type LogInspection } from "./log/inspect.ts";
import { readLogBatches } from "./log/log-reader.ts";
import { NodeDisk } from "./log/node-disk.ts";
import { requireDirectoryNotMoved } from "./moved-directory.ts";
import {
  partitionDirectories,
  readLayoutFile,
  requirePartitionLayoutFile,
  requirePartitionData,
  type LayoutFileData,
} from "./partition-layout.ts";
import { StoreFormatError } from "./store/checkpoint-store.ts";
import { requireStoreFormat } from "./store/store-connection.ts";
import { StoreRowReader } from "./store/store-rows.ts";
import { findStoreDamage, type StoreDamage } from "./store/store-verification.ts";

/** The maximum number of findings reported. One damaged page can hold many rows. */
const DAMAGE_SHOWN = 20;

export type StoreInspection = {
  /** False before the first checkpoint. The log then holds everything. */
  readonly exists: boolean;
  readonly format: number;
  /** True if the next start will migrate the store to the current format, after which older versions cannot open it. */
  readonly isOlder: boolean;
  readonly appliedPosition: number;
  /** Findings of SQLite's integrity check and of the row checksums. Empty if the file is intact. */
  readonly damage: readonly string[];
};

export type DataDirectoryReport = {
  readonly directory: string;
  /** The process that has the directory open, if any. In that case, the report might be slightly out of date. */
  readonly inUseBy: string | undefined;
  readonly store: StoreInspection;
  readonly log: LogInspection | undefined;
  /** Undefined if the tables could not be built because of damage. */
  readonly tables: TableCheckReport | undefined;
  /** The recorded restore window in ms, or 0 if there is none. Absent if the tables could not be built. */
  readonly restoreWindowMs?: number;
  /** True if the data is a copy that has not been activated. Absent if the tables could not be built. */
  readonly isPassive?: boolean;
  /** All problems, worst first. If empty, nothing that was acknowledged is lost. */
  readonly problems: readonly string[];
  /** Set if the data has several partitions. `tables` and `problems` then cover all of them, and `store` and `log` describe the first. */
  readonly partitions?: readonly DataDirectoryReport[];
};

const MISSING_STORE: StoreInspection = {
  exists: false,
  format: STORE_VERSION,
  isOlder: false,
  appliedPosition: 0,
  damage: [],
};

const NO_STORE: OpenedStore = {
  format: STORE_VERSION,
  appliedPosition: 0,
  rows: { get: () => undefined, scan: () => [] },
  damage: [],
  close: () => undefined,
};

/**
 * Inspects a data directory. Throws only if `directory` has neither a log nor a checkpoint, if its log has moved to a
 * shared log, or if one of its paths has the wrong file type. All other problems are listed in the report.
 */
export function inspectDataDirectory(directory: string): Promise<DataDirectoryReport> {
  return inspectDirectoryWithTables(directory);
}

/** Like `inspectDataDirectory`. `onTables` receives the tables of each readable partition, which are valid only during the call. */
export async function inspectDirectoryWithTables(
  directory: string,
  onTables?: (tables: Tables) => void,
): Promise<DataDirectoryReport> {
  validateDataPaths(directory);
  requirePartitionLayoutFile(directory);
  const layout = readLayoutFile(directory);
  let protection: Pick<DataDirectoryReport, "restoreWindowMs" | "isPassive"> = {};
  const read = (tables: Tables): void => {
    const { restoreWindowMs = 0, restoredFrom } = restoreProtectionOf(tables);
    protection = { restoreWindowMs, isPassive: protection.isPassive === true || restoredFrom !== undefined };
    onTables?.(tables);
  };
  const report = await (layout === undefined
    ? inspectPartition(directory, read)
    : inspectPartitions(directory, layout, read));
  return { ...report, ...protection };
}

async function inspectPartitions(
  directory: string,
  stored: LayoutFileData,
  onTables: ((tables: Tables) => void) | undefined,
): Promise<DataDirectoryReport> {
  const { generation: _generation, ...layout } = stored;
  const lock = isWritable(directory) ? await tryLock(directory) : NO_LOCK;
  try {
    const partitions: DataDirectoryReport[] = [];
    const ends = new Map<number, PartitionLinkSnapshot>();
    for (const [partition, path] of partitionDirectories(directory, stored).entries()) {
      const problems: string[] = [];
      attempt(problems, "The directory cannot be read", () => requirePartitionData(path));
      partitions.push(
        problems.length === 0
          ? await inspectPartition(path, (tables) => {
              ends.set(partition, readPartitionLinks(tables));
              onTables?.(tables);
            })
          : {
              directory: path,
              inUseBy: undefined,
              store: MISSING_STORE,
              log: undefined,
              tables: undefined,
              problems,
            },
      );
    }
    const { store = MISSING_STORE, log } = partitions[0] ?? {};
    const inUseBy = lock.inUseBy ?? partitions.find((each) => each.inUseBy !== undefined)?.inUseBy;
    const problems = [
      ...partitions.flatMap((each, partition) =>
        each.problems.map((text) => `Partition ${partition}: ${text}`),
      ),
      ...checkLinkInvariants(layout, ends),
    ];
    return { directory, inUseBy, store, log, tables: sumTableReports(partitions), problems, partitions };
  } finally {
    await lock.release();
  }
}

function sumTableReports(partitions: readonly DataDirectoryReport[]): TableCheckReport | undefined {
  const reports = partitions.flatMap(({ tables }) => tables ?? []);
  if (reports.length < partitions.length) return undefined;
  const sum = (field: Exclude<keyof TableCheckReport, "byStatus" | "problems">): number =>
    reports.reduce((total, each) => total + each[field], 0);
  const byStatus: Record<string, number> = {};
  for (const [status, count] of reports.flatMap((each) => Object.entries(each.byStatus)))
    byStatus[status] = (byStatus[status] ?? 0) + count;
  return {
    invocations: sum("invocations"),
    byStatus,
    objects: sum("objects"),
    timers: sum("timers"),
    journalEntries: sum("journalEntries"),
    problems: reports.flatMap(({ problems }) => problems),
  };
}

async function inspectPartition(
  directory: string,
  onTables?: (tables: Tables) => void,
): Promise<DataDirectoryReport> {
  const logDirectory = join(directory, "log");
  const hasStore = existsSync(join(directory, CHECKPOINT_FILE));
  const tailWitness = readDurableTailFile(directory);
  if (tailWitness !== undefined) requireLogOrCheckpoint(directory, tailWitness);
  if (!hasEngineData(directory)) {
    throw new Error(
      `There is no Holdfast data in ${directory}: ${CHECKPOINT_FILE} and log/ are both missing`,
    );
  }
  if (!existsSync(logDirectory)) requireDirectoryNotMoved(directory);
  const filesBefore = readdirSync(directory);
  const canWrite = isWritable(directory);
  const store = hasStore ? openStore(join(directory, CHECKPOINT_FILE), canWrite) : NO_STORE;
  const lock = canWrite ? await tryLock(directory) : NO_LOCK;
  try {
    const { format, appliedPosition, rows, damage } = store;
    const problems = damage.map((line) => `The checkpoint is damaged: ${line}`);
    const log = attempt(problems, "The log cannot be read", () =>
      inspectLog({
        dir: logDirectory,
        minimumTail: appliedPosition,
        tailWitness,
      }),
    );
    if (log?.corruption !== undefined) problems.push(log.corruption.message);
    const tables =
      rows === undefined || log === undefined
        ? undefined
        : attempt(problems, "The tables cannot be rebuilt", () =>
            rebuildTables({ rows, appliedPosition }, log, logDirectory, onTables),
          );
    for (const { subject, problem } of tables?.problems ?? []) problems.push(`${subject} ${problem}`);
    const inspection: StoreInspection = {
      exists: hasStore,
      format,
      isOlder: format < STORE_VERSION,
      appliedPosition,
      damage,
    };
    return { directory, inUseBy: lock.inUseBy, store: inspection, log, tables, problems };
  } finally {
    store.close();
    // Remove the auxiliary files that the read-only connection left behind, but only if the write-ahead log is empty. A
    // non-empty write-ahead log belongs to a server that was started and killed during the check, and must be kept.
    const [log, index] = [`${CHECKPOINT_FILE}-wal`, `${CHECKPOINT_FILE}-shm`];
    const isLeftBehind = (statSync(join(directory, log), { throwIfNoEntry: false })?.size ?? 0) === 0;
    for (const name of [log, index]) {
      if (canWrite && lock.inUseBy === undefined && isLeftBehind && !filesBefore.includes(name))
        rmSync(join(directory, name), { force: true });
    }
    await lock.release();
  }
}

/** Returns false on a read-only file system, which is common for backups. */
function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EROFS") return false;
    throw error;
  }
}

type Lock = { readonly inUseBy: string | undefined; release(): Promise<void> };

/** A read-only directory cannot be locked, and does not need to be. */
const NO_LOCK: Lock = { inUseBy: undefined, release: async () => undefined };

async function tryLock(directory: string): Promise<Lock> {
  try {
    const lock = await lockDirectory(directory);
    return { inUseBy: undefined, release: () => lock.release() };
  } catch (error) {
    if (!(error instanceof DirectoryLockedError)) throw error;
    return {
      inUseBy: error.pid === undefined ? "another process" : `process ${error.pid}`,
      release: () => Promise.resolve(),
    };
  }
}

type OpenedStore = {
  readonly format: number;
  readonly appliedPosition: number;
  /** Undefined if the store is damaged. */
  readonly rows: StoreReader | undefined;
  readonly damage: readonly string[];
  close(): void;
};

/**
 * Opens the store in a single read transaction, because an engine may be writing to it. Reads any known format without
 * migrating it.
 */
function openStore(path: string, canWrite: boolean): OpenedStore {
  const damage: string[] = [];
  const { location, remove } = canWrite ? { location: path, remove: () => undefined } : whereReadOnly(path);
  const database = new DatabaseSync(location, { readOnly: true });
  const close = (): void => {
    database.close();
    remove();
  };
  try {
    database.exec("BEGIN");
    const format = requireStoreFormat(database, path);
    for (const found of findStoreDamage(database, format)) {
      damage.push(formatDamage(found));
      if (damage.length === DAMAGE_SHOWN) break;
    }
    const isIntact = damage.length === 0;
    const summary = isIntact ? format.summaryOf(database.prepare(format.selectState).all()) : undefined;
    return {
      format: format.version,
      appliedPosition: summary?.appliedPosition ?? 0,
      rows: isIntact ? new StoreRowReader(database, path, format.selectInvocations) : undefined,
      damage,
      close,
    };
  } catch (error) {
    close();
    // A store in an unsupported format is not damaged.
    if (error instanceof StoreFormatError) throw error;
    return { ...NO_STORE, rows: undefined, damage: [errorMessage(error)] };
  }
}

/**
 * Returns a location from which a store on a read-only file system can be opened. SQLite needs auxiliary files next to a
 * database unless it is opened as immutable. Immutable mode ignores the write-ahead log, so a store that has one is read
 * from a copy.
 */
function whereReadOnly(path: string): { readonly location: URL | string; remove(): void } {
  const log = statSync(`${path}-wal`, { throwIfNoEntry: false });
  if (log === undefined || log.size === 0) {
    const location = pathToFileURL(path);
    location.searchParams.set("immutable", "1");
    return { location, remove: () => undefined };
  }
  const copies = mkdtempSync(join(tmpdir(), "holdfast-doctor-"));
  const location = join(copies, CHECKPOINT_FILE);
  copyFileSync(path, location);
  copyFileSync(`${path}-wal`, `${location}-wal`);
  return { location, remove: () => rmSync(copies, { recursive: true, force: true }) };
}

function formatDamage({ table, key, what }: StoreDamage): string {
  return key === undefined ? `${table}: ${what}` : `${table}, row ${JSON.stringify(key)}: ${what}`;
}

function attempt<T>(problems: string[], what: string, run: () => T): T | undefined {
  try {
    return run();
  } catch (error) {
    if (error instanceof RecordVersionError) throw error;
    problems.push(`${what}: ${errorMessage(error)}`);
    return undefined;
  }
}

/** Rebuilds the tables as recovery would, without starting anything. */
function rebuildTables(
  store: { readonly rows: StoreReader; readonly appliedPosition: number },
  log: LogInspection,
  logDirectory: string,
  onTables: ((tables: Tables) => void) | undefined,
): TableCheckReport {
  const tables = new Tables(store.rows);
  const partition = new StateMachine(tables);
  const from = store.appliedPosition + 1;
  const segments = log.segments.filter(({ fileName }) => !log.obsoleteFiles.includes(fileName));
  const batches = readLogBatches({
    disk: new NodeDisk(),
    directory: logDirectory,
    crc32,
    segments,
    from,
    to: log.lastPosition,
    head: () => log.firstPosition,
  });
  for (const { payload } of batches) {
    for (const record of decodeRecords(payload)) partition.apply(record);
  }
  onTables?.(tables);
  return verifyTables(tables);
}
