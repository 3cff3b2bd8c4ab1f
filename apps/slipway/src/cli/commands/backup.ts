import { createReadStream, existsSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";

import { formatDuration } from "@holdfast/sdk/v1";
import type { PackedBackup } from "@holdfast/server";
import { escapeLine } from "@holdfast/ui/text";
import { Argument, type Command } from "commander";

import { DatabaseError, dbRejectedError } from "../../database/database-error.ts";
import { formatMysqlAddress } from "../../database/mysql/address.ts";
import { asRecord } from "../../model/as-record.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { BackupError } from "../../platform/backup-error.ts";
import type { BackupBucket } from "../../platform/backup/backup-bucket.ts";
import { BACKUP_MANIFEST, readBackup, type BackupManifest } from "../../platform/backup/backup-file.ts";
import type { RestoreSource } from "../../platform/backup/restore.ts";
import {
  resolveDataDir,
  readSlipwayConfig,
  UsageError,
  validateBucketUrl,
  readBucketConfig,
  SLIPWAY_SETTINGS,
  readDatabaseConfig,
  type SettingFlags,
} from "../../platform/config.ts";
import { DataLockedError } from "../../platform/data-lock.ts";
import { formatRelative } from "../../text/format-time.ts";
import { terminalTable } from "../../text/table.ts";
import { SlipwayError } from "../../web/api/client.ts";
import { CliExitCode, type SlipwayCli, type CliActionWrapper } from "../command-context.ts";
import { isServerDownError, explicitServerUrl } from "../connection.ts";

const BYTES_PER_MB = 1024 * 1024;

interface BackupOptions {
  readonly check?: boolean;
  readonly list?: boolean;
}

/** Adds the `backup` command. Backup and restore load the engine and the database lazily, because most commands need neither. */
export function addBackupCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("backup")
    .argument("[file]", "output file or directory; default: the current directory")
    .option("--check", "verify an existing backup, given as a file or an s3:// URL")
    .option("--list", "list the scheduled backups at the given s3://bucket/prefix; default: --backup-to")
    .summary("back up all data to one file")
    .description(
      "Back up projects, variables, artifacts and application files to one file. Slipway can be running or stopped. The file contains all secrets.",
    )
    .action(
      run((context, file: string | undefined, { check, list }: BackupOptions) => {
        if (check === true && list === true) throw new UsageError("Specify either --check or --list.");
        if (list === true)
          return withBackupError("backup_failed", "The backups could not be listed", () =>
            listBackups(context, file),
          );
        return check === true ? checkFile(context, file) : backUp(context, file ?? ".");
      }),
    );
}

async function backUp(context: SlipwayCli, input: string): Promise<CliExitCode> {
  const file = newFile(context, input);
  const manifest = await withBackupError("backup_failed", "No backup was created", async () => {
    await using backup = await openBackup(context);
    // Import this package only after sending the request. The import blocks the event loop, and the server could close an
    // idle connection in the meantime.
    const { writeBackupFile } = await import("@holdfast/server");
    const partial = `${file}.partial`;
    using _ = removeOnSignal(partial);
    const checked = Promise.withResolvers<BackupManifest>();
    // The file is renamed to its final name when this generator finishes, so verify it before returning.
    async function* contents(): AsyncGenerator<Uint8Array, void, undefined> {
      yield* backup.contents;
      await using written = createReadStream(partial, { highWaterMark: BYTES_PER_MB });
      checked.resolve(await readBackup(written, "No backup was created. The data received from Slipway"));
    }
    await writeBackupFile(file, { ...backup, contents: contents() });
    return await checked.promise;
  });
  const { size: bytes } = statSync(file);
  const { time, projects, lacks } = manifest;
  context.result({ file, bytes, time, projects, lacks }, () =>
    [
      `Backed up ${projectsText(manifest)} to ${file} (${(bytes / BYTES_PER_MB).toFixed(1)} MB).`,
      "The backup contains unencrypted secrets: variables, private keys and application files.",
      ...lacksText(manifest),
    ].join("\n"),
  );
  return lacks.length === 0 ? CliExitCode.ok : CliExitCode.failed;
}

/**
 * Deletes the file on a termination signal, then re-raises the signal. A partial backup is useless but still contains
 * secrets.
 */
function removeOnSignal(path: string): Disposable {
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  const stop = (): void => {
    for (const signal of signals) process.off(signal, remove);
  };
  const remove = (signal: NodeJS.Signals): void => {
    rmSync(path, { force: true });
    stop();
    process.kill(process.pid, signal);
  };
  for (const signal of signals) process.on(signal, remove);
  return { [Symbol.dispose]: stop };
}

function newFile({ caller }: SlipwayCli, input: string): string {
  if (input === "-")
    throw new UsageError("A backup must be written to a file. To stream a backup, use POST /v1/backups.");
  if (isBucketUrl(input))
    throw new UsageError("This command writes a file. To back up to S3, start Slipway with --backup-to.");
  const path = resolve(caller.folder, input);
  const isFolder = input.endsWith("/") || (existsSync(path) && statSync(path).isDirectory());
  const file = isFolder
    ? join(path, `slipway-${new Date().toISOString().replaceAll(/[:-]|\.\d+/g, "")}.tar`)
    : path;
  if (!existsSync(dirname(file))) throw new UsageError(`The directory ${dirname(file)} does not exist.`);
  if (existsSync(file))
    throw new UsageError(
      `${file} already exists. Specify a new file, or specify a directory to get a timestamped file name.`,
    );
  return file;
}

/** Opens a backup from the running Slipway, or from the data directory if Slipway is not running. */
async function openBackup(context: SlipwayCli): Promise<PackedBackup> {
  const { options, caller } = context;
  try {
    // Keep a reference to the response, not only to its body. Node cancels an unread body when it garbage-collects the
    // response.
    const response = await context.client.backup();
    async function* contents(): AsyncGenerator<Uint8Array, void, undefined> {
      try {
        yield* response.body ?? [];
      } catch {
        // The connection broke. The verification reports the truncated backup.
      }
    }
    const bytes = Number(response.headers.get("x-slipway-bytes"));
    return { bytes, contents: contents(), [Symbol.asyncDispose]: () => Promise.resolve() };
  } catch (error) {
    // These errors mean that Slipway was running, so do not fall back to reading its data directory. If Slipway has just
    // crashed, locking the directory for a backup would prevent a service manager from restarting Slipway.
    const { code } = asRecord(asRecord(error)["cause"]);
    if (code === "UND_ERR_HEADERS_TIMEOUT")
      throw new BackupError(
        "backup_failed",
        "No backup was created: Slipway did not respond for five minutes.",
      );
    if (code === "UND_ERR_SOCKET" || code === "ECONNRESET")
      throw new BackupError(
        "backup_failed",
        "No backup was created: the connection to Slipway was lost. Retry the command.",
      );
    if (!isServerDownError(error) || explicitServerUrl(options, caller.environment) !== undefined)
      throw error;
    const { backUpDataDir } = await import("../../platform/backup/offline-backup.ts");
    return backUpDataDir(readSlipwayConfig(options as SettingFlags, caller.environment, caller.folder));
  }
}

async function checkFile(context: SlipwayCli, argument: string | undefined): Promise<void> {
  if (argument === undefined) throw new UsageError("--check requires a backup file.");
  const input = await resolveInput(context, argument);
  const file = input.name;
  const { checkBackup } = await import("../../platform/backup/restore.ts");
  const manifest = await withBackupError("backup_failed", "The backup could not be verified", () =>
    checkBackup(input),
  );
  const { time, projects, lacks } = manifest;
  context.result({ file, time, projects, lacks }, () =>
    [`${file} is intact. It contains ${projectsText(manifest)} as of ${time}.`, ...lacksText(manifest)].join(
      "\n",
    ),
  );
}

/**
 * Returns whether the argument refers to a backup file rather than a project. Project names contain no dots or slashes. If
 * the argument could be either, checks whether a file with that name exists and starts with the backup header.
 */
export async function isBackupArgument({ caller }: SlipwayCli, input: string): Promise<boolean> {
  if (/[./\\]/.test(input)) return true;
  const path = resolve(caller.folder, input);
  try {
    if (!statSync(path).isFile()) return false;
    await using file = await open(path, "r");
    return (await file.read(Buffer.alloc(BACKUP_MANIFEST.length))).buffer.toString() === BACKUP_MANIFEST;
  } catch {
    return false; // There is no such file.
  }
}

export async function restoreBackupFile(
  context: SlipwayCli,
  argument: string,
  { activate }: { readonly activate: boolean },
): Promise<void> {
  const { options, caller } = context;
  if (explicitServerUrl(options, caller.environment) !== undefined)
    throw new UsageError(
      "A backup can only be restored to a local directory. Specify the directory with --data.",
    );
  const input = await resolveInput(context, argument);
  const directory = resolveDataDir(options, caller.environment, caller.folder);
  const { restoreDataDir } = await import("../../platform/backup/restore.ts");
  const manifest = await withBackupError("restore_failed", "Nothing was restored", () =>
    restoreDataDir(directory, input, { activate }),
  );
  const { time, projects, lacks, restoreWindowMs } = manifest;
  const isPassive = restoreWindowMs !== undefined && !activate;
  if (restoreWindowMs !== undefined && Date.now() - Date.parse(time) > restoreWindowMs)
    context.warn(
      `The backup is from ${time}, which is outside its restore window of ${formatDuration(restoreWindowMs)}. All later changes are lost, so check whether a newer backup exists.`,
    );
  const deletions = projects.flatMap(({ name, dueAt }) =>
    dueAt === undefined
      ? []
      : `${name} is scheduled for deletion on ${new Date(dueAt).toISOString()}. If Slipway starts after that time, the deletion is postponed by three days. To keep the project, start Slipway and run: ${context.command(`restore ${name}`)}`,
  );
  const { automationHeading, automationLines, readRestoredAutomation } =
    await import("../../platform/backup/stored-automation.ts");
  const automation = await readRestoredAutomation(directory);
  const active = automationLines(automation).map((line) => `  ${escapeLine(line)}`);
  const heading = isPassive ? "An activation would start these" : automationHeading(false);
  const result = { restored: input.name, directory, time, projects, lacks, automation };
  context.result({ ...result, isPassive, restoreWindowMs }, () =>
    [
      `Restored ${projectsText(manifest)} as of ${time} to ${directory}.`,
      ...lacksText(manifest),
      ...deletions,
      ...(active.length === 0 ? [] : [`${heading}:`, ...active]),
      hasSharedLog(context)
        ? `To move the data to replicas with two empty databases, run: ${context.command("move-to-replicas")}`
        : `Start Slipway with the same options as the original server: ${context.command("serve")}`,
      ...(isPassive
        ? [
            `The data is passive: Slipway will run nothing and reject changes. Once it has started and the original server is stopped, run: ${context.command("activate")}`,
          ]
        : []),
    ].join("\n"),
  );
}

async function resolveInput(context: SlipwayCli, input: string): Promise<RestoreSource> {
  if (isBucketUrl(input)) return openBucketBackup(context, input);
  const file = resolve(context.caller.folder, input);
  if (!existsSync(file)) throw new BackupError("not_a_backup", `The file ${file} does not exist.`);
  if (!statSync(file).isFile())
    throw new BackupError("not_a_backup", `${file} is not a Slipway backup: a backup is a single file.`);
  return { name: file, read: () => createReadStream(file, { highWaterMark: BYTES_PER_MB }) };
}

/**
 * Wraps low-level errors, such as disk and lock failures, in a `BackupError`. Rethrows errors that already have a
 * user-facing message.
 */
async function withBackupError<Result>(
  code: BackupError["code"],
  outcome: string,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work();
  } catch (error) {
    const isKnown = [BackupError, DatabaseError, SlipwayError, UsageError].some(
      (kind) => error instanceof kind,
    );
    throw isKnown || isServerDownError(error)
      ? error
      : new BackupError(code, `${outcome}: ${errorSummary(error)}`);
  }
}

function projectsText({ projects }: BackupManifest): string {
  return projects.length === 1 ? "1 project" : `${projects.length} projects`;
}

function lacksText({ lacks }: BackupManifest): readonly string[] {
  return lacks.map((path) => `The backup omits ${path}, which Slipway does not have permission to read.`);
}

function hasSharedLog({ options, caller }: SlipwayCli): boolean {
  return Boolean(
    (options as SettingFlags).sharedLog ?? caller.environment[SLIPWAY_SETTINGS.sharedLog.variable],
  );
}

function isBucketUrl(input: string): boolean {
  return input.startsWith("s3://");
}

/** Prints the backups at `input`, or else at the configured destination. */
async function listBackups(context: SlipwayCli, input: string | undefined): Promise<void> {
  const { options, caller } = context;
  const address =
    input ??
    (options as SettingFlags).backupTo ??
    caller.environment[SLIPWAY_SETTINGS.backupTo.variable] ??
    "";
  if (address === "") throw new UsageError("--list requires a location, such as s3://bucket/prefix.");
  const bucket = await openBackupBucket(context, address);
  const backups = [];
  for (const { name, ...backup } of (await bucket.list()).toReversed()) {
    const bytes = await bucket.sizeOf(name);
    // The schedule may have deleted the backup after the listing.
    if (bytes !== undefined) backups.push({ ...backup, bytes });
  }
  const rows = backups.map(({ url, time, bytes }) => [
    formatRelative(time, Date.now()),
    `${(bytes / BYTES_PER_MB).toFixed(1)} MB`,
    url,
  ]);
  // Never truncate the URLs, because users copy them.
  const terminal = { ...caller.terminal, screen: { isTerminal: false, columns: 0 } };
  context.result(backups, () =>
    rows.length === 0
      ? `${address} contains no backups.`
      : terminalTable(["CREATED", "SIZE", "URL"], rows, terminal),
  );
}

/**
 * Returns the backup at `url`. A prefix is rejected, because its newest backup can come from another installation, such as
 * one that started on an empty volume.
 */
async function openBucketBackup(context: SlipwayCli, url: string): Promise<RestoreSource> {
  const [, address, name] = /^(s3:\/\/.+)\/([^/]+\.tar)$/.exec(validateBucketUrl("The URL", url)) ?? [];
  if (address === undefined || name === undefined)
    throw new UsageError(
      `${url} is not the URL of a backup. To list the backups there, run: ${context.command(`backup --list ${url}`)}`,
    );
  const bucket = await openBackupBucket(context, address);
  return { name: url, read: () => bucket.read(name) };
}

async function openBackupBucket({ options, caller }: SlipwayCli, address: string): Promise<BackupBucket> {
  const access = readBucketConfig(options as SettingFlags, caller.environment, caller.folder);
  const { BackupBucket } = await import("../../platform/backup/backup-bucket.ts");
  return new BackupBucket({ ...access, address: validateBucketUrl("The URL", address) }, caller.environment);
}

export function addMoveDatabaseCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("move-rows")
    .addArgument(new Argument("<to>", "destination database").choices(["mysql", "sqlite"]))
    .summary("migrate Slipway's data between SQLite and MySQL or MariaDB")
    .description(
      "Move Slipway's data to the database specified by --database, or from that database back to the data directory. Slipway must be stopped. Every value is verified. If the command is interrupted, run it again.",
    )
    .action(run(move));
}

async function move(context: SlipwayCli, to: "mysql" | "sqlite"): Promise<void> {
  const { options, caller } = context;
  if (explicitServerUrl(options, caller.environment) !== undefined)
    throw new UsageError(
      "move-rows works only on the local machine. Specify the data directory: --data FOLDER",
    );
  if (hasSharedLog(context))
    throw new UsageError(
      "move-rows does not work with --shared-log.\nTo move to replicas, run move-to-replicas. To return to one server, restore a backup.",
    );
  const config = readDatabaseConfig(options as SettingFlags, caller.environment, caller.folder);
  const { moveRowsToOtherDb } = await import("../../platform/database/move-between-databases.ts");
  const rows = await moveRowsToOtherDb(config, to).catch((error: unknown) => {
    if (!(error instanceof DataLockedError)) throw error;
    throw dbRejectedError(
      error.message,
      "Stop Slipway first. If it was started with --keep-apps, traffic is not interrupted.",
    );
  });
  const { database, dataDirectory } = config;
  const place = to === "mysql" && database !== undefined ? formatMysqlAddress(database) : dataDirectory;
  context.result({ to, place, rows: rows ?? 0 }, () =>
    [
      rows === undefined
        ? `The rows are already in ${place}.`
        : `Moved ${rows} rows to ${place} and verified them.`,
      to === "mysql"
        ? "Slipway now requires this database to start."
        : "From now on, start Slipway without --database.",
    ].join("\n"),
  );
}
