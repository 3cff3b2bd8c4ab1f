import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { backup as copyRows } from "node:sqlite";

import type { Holdfast } from "@holdfast/server";
import { sql } from "kysely";

import { recordAudit } from "../../database/audit.ts";
import { copyDatabaseToSqlite } from "../../database/copy-rows.ts";
import { DB_REPLICAS_TABLE } from "../../database/mysql/ownership.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { RefusedError } from "../../operations/dependencies.ts";
import { formatKeyReference, type KeyReference } from "../../secrets/key-file.ts";
import { locateDatabase, SLIPWAY_DB } from "../database/database-location.ts";
import type { PlatformDeps } from "../platform-dependencies.ts";
import { ENGINE_BACKUP_FILE, makeBackup, readLiveEnvironmentIds, type SlipwayBackup } from "./make-backup.ts";
import { openSqliteReadSnapshot } from "./sqlite-copy.ts";

/**
 * A client that reads nothing for this long is treated as disconnected. Without this timeout, a stalled client would block
 * all other backups.
 */
const READER_MS_MAX = 10 * 60_000;
const ATTEMPTS_MAX = 3;

export interface SlipwayBackupStream {
  /** The approximate size of the backup. */
  readonly bytes: number;
  readonly contents: ReadableStream<Uint8Array>;
}

/** Creates backups of the Slipway in this process, one at a time. */
export class OnlineBackups {
  readonly #parts: PlatformDeps;
  readonly #engine: Holdfast;
  readonly #onWarning: (message: string) => void;
  #isMaking = false;

  constructor(parts: PlatformDeps, engine: Holdfast, onWarning: (message: string) => void) {
    this.#parts = parts;
    this.#engine = engine;
    this.#onWarning = onWarning;
  }

  /** Creates a backup. `signal` aborts when the client no longer wants it. */
  async make(actor: string, signal: AbortSignal): Promise<SlipwayBackupStream> {
    const backup = await this.open(actor, signal);
    return { bytes: backup.bytes, contents: this.#send(backup, signal) };
  }

  /** Creates a backup whose contents throw if they cannot be read. No other backup can start until it is disposed. */
  async open(actor: string, signal: AbortSignal): Promise<SlipwayBackup> {
    if (this.#isMaking) throw new RefusedError("conflict", "Another backup is in progress.");
    this.#isMaking = true;
    await using stack = new AsyncDisposableStack();
    stack.defer(() => void (this.#isMaking = false));
    const backup = stack.use(
      await this.#takeSnapshots(signal).catch((error: unknown) => {
        throw signal.aborted ? disconnectedError() : error;
      }),
    );
    const { database, clock } = this.#parts;
    const entry = { at: clock.now(), actor, action: "backup", target: "all data" };
    await database.change((change) => recordAudit(change, entry));
    if (signal.aborted) throw disconnectedError();
    stack.defer(async () => void (await backup.contents.return()));
    const held = stack.move();
    return { ...backup, [Symbol.asyncDispose]: () => held.disposeAsync() };
  }

  /**
   * Takes the snapshots. Starts over if an environment's files may have been deleted between the row snapshot and the file
   * snapshot.
   */
  async #takeSnapshots(signal: AbortSignal): Promise<SlipwayBackup> {
    const { dataDirectory, database, folders, blobs } = this.#parts;
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const backup = await makeBackup({
        dataDirectory,
        blobs,
        keyReference: await this.#readKeyReference(),
        signal,
        cut: (scratch) => this.#snapshotStores(scratch),
        whileInPlace: (files, work) => folders.whileInPlace(files, work),
      });
      const served = new Set(await readLiveEnvironmentIds(database.read));
      if (backup.served.every((environment) => served.has(environment))) return backup;
      await backup[Symbol.asyncDispose]();
    }
    throw new RefusedError("conflict", "Environments were deleted during every backup attempt. Try again.");
  }

  /**
   * Snapshots the engine and the database inside one transaction, which blocks other transactions. To keep it short, the
   * transaction only pins the two snapshots, and they are written to disk afterward. With MySQL, however, the rows are
   * copied inside the transaction.
   */
  async #snapshotStores(scratch: string): Promise<void> {
    const { dataDirectory, database } = this.#parts;
    const engine = this.#engine;
    await using stack = new AsyncDisposableStack();
    await engine.checkpoint(); // Checkpointing now shortens the transaction below.
    const { packed, rows } = await database.change(async (change) => {
      const copy = stack.use(await engine.backup());
      if (locateDatabase(dataDirectory).kind === "sqlite")
        return { packed: copy, rows: stack.use(openSqliteReadSnapshot(join(dataDirectory, SLIPWAY_DB))) };
      await copyDatabaseToSqlite(change, join(scratch, SLIPWAY_DB));
      return { packed: copy };
    });
    if (rows !== undefined) await copyRows(rows, join(scratch, SLIPWAY_DB));
    await writeFile(join(scratch, ENGINE_BACKUP_FILE), packed.contents);
  }

  async #readKeyReference(): Promise<string | undefined> {
    const { database, leadership } = this.#parts;
    if (leadership === undefined) return undefined;
    const query = sql<KeyReference>`select fingerprint, salt from ${sql.table(DB_REPLICAS_TABLE)}`;
    const [row] = (await query.execute(database.read)).rows;
    if (row === undefined) throw new Error(`The table ${DB_REPLICAS_TABLE} is empty.`);
    return formatKeyReference(row);
  }

  #send(backup: SlipwayBackup, signal: AbortSignal): ReadableStream<Uint8Array> {
    const { contents } = backup;
    const warn = (error: unknown): void => this.#onWarning(`A backup failed: ${errorSummary(error)}`);
    let ended: Promise<void> | undefined;
    const end = (): Promise<void> => {
      clearTimeout(idle);
      return (ended ??= Promise.resolve(backup[Symbol.asyncDispose]()).catch(warn));
    };
    const idle = setTimeout(() => void end(), READER_MS_MAX).unref();
    signal.addEventListener("abort", () => void end());
    return new ReadableStream({
      pull: async (controller) => {
        idle.refresh();
        const next = await contents.next().catch((error: unknown) => warn(error));
        if (next?.done === false) return controller.enqueue(next.value);
        // Clean up before the response ends, because the client may then request the next backup. A failed backup ends
        // without its hash.
        await end();
        controller.close();
      },
      cancel: end,
    });
  }
}

/**
 * Returns the error for a backup whose client has disconnected. It is a `RefusedError`, so that it is not reported as an
 * internal error.
 */
function disconnectedError(): RefusedError {
  return new RefusedError("conflict", "The backup was cancelled.");
}
