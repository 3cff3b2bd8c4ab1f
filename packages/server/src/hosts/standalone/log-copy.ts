/**
 * Moves a server's data into a shared log, and back. In-flight work continues only at the new location, because a server
 * refuses to start from the old location.
 *
 * A move into a shared log copies only a checkpoint, which contains all of the data. The shared log starts empty, at the
 * position after the checkpoint. The order of the steps makes an interrupted move safe. A server rejects an empty log that
 * starts after position 1 and has no checkpoint, so it never starts with empty data.
 */

import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { BinaryWriter, encodeRecord, type OwnPartition, type Tables } from "@holdfast/engine";
import { HoldfastError, redactUrl } from "@holdfast/protocol";
import type { CheckpointStore, PartitionLog } from "@holdfast/storage";
import {
  createEmptyLog,
  clearMovedMarker,
  isDirectoryMoved as isMarkedMoved,
  markDirectoryMoved,
  requireDirectoryNotMoved,
} from "@holdfast/storage/backup";
import { openDataDirectory } from "@holdfast/storage/data-directory";
import { lockDirectory, NodeDisk } from "@holdfast/storage/internals";
import {
  type SharedLogStore,
  LogMovedError,
  ZERO_HASH_BYTES,
  type SharedLog,
} from "@holdfast/storage/shared";

import { createEngineBackup, openS3Checkpoints, type S3Options } from "../../admin/index.ts";
import { configError, systemClock } from "../../base/index.ts";
import {
  checkpointName,
  checkpointLogId,
  type CheckpointStorage,
  openEngineLog,
  openStoreReplica,
  partitionCheckpointUrl,
  storeReplicaLocation,
} from "../../cluster/index.ts";
import {
  copiedLogChange,
  Engine,
  identityKeyPath,
  isCopiedLog,
  isPassiveData,
  LOG_MARK_META_KEY,
} from "../../runtime/index.ts";
import { addCopyAttempt, listCopyAttempts, readCopyAttempt, saveCopyAttempt } from "./copy-attempts.ts";
import { openSharedLog, wrapBackendErrors } from "./shared-log-backend.ts";
import { IDENTITY_KEY_NAME, recallLogId } from "./shared-log-setup.ts";

const FILE_MODE = 0o600;
/** Contains the position at which this copy tries to store its `moved` entry. It is removed when the copy is complete. */
const CLAIM_FILE = "copying";
/** The name of the agreed value that identifies the copy that wrote a partition's first checkpoint. */
const COPY_ID = "copy id";
/** Effectively unlimited. The copy may use all disk bandwidth, because nothing else uses the data in the meantime. */
const RATE_MAX = 1024 ** 4;
/** The maximum number of attempts to take over the log. An attempt fails if the leader has just written to it. */
const TRIES = 100;
const NO_CHECKPOINT_HINT =
  "If the servers set cluster.checkpoints, repeat the command with that value in --checkpoints. " +
  "Otherwise, stop one server of the cluster, and use its data directory as the destination.";

/** With several partitions, `position` and `bytes` are sums. */
export type Copied = { readonly position: number; readonly bytes: number; readonly partitions?: number };

export type CopyOptions = {
  readonly directory: string;
  /** The address of the shared log. */
  readonly url: string;
  readonly onNotice: (message: string) => void;
  /** Copies a shared log although it has already moved to another directory. */
  readonly force?: boolean;
  /** The `cluster.checkpoints` of the source. The copy only reads from it. */
  readonly checkpoints?: (S3Options & { readonly address: string }) | undefined;
  /** Replaces the connection to the backend in tests. */
  readonly open?: typeof openSharedLog;
};

/** The additional fields are set if the log is one partition of several. */
type LogCopyOptions = CopyOptions & {
  readonly placement?: OwnPartition;
  /** Identifies a copy into a shared log across its attempts. */
  readonly copyId?: string;
  /** The directory on which the server is to be started. The `moved` entry names it. */
  readonly destination?: string;
  /** Called when the data has been loaded. The log is moved only if the result resolves. */
  readonly beforeMove?: () => Promise<void>;
};

/** Moves one log. The caller marks the directory of a partition as moved, once all partitions have arrived. */
export async function copyLogToShared({
  directory,
  url,
  onNotice,
  placement,
  copyId,
  open = openSharedLog,
}: LogCopyOptions): Promise<Copied> {
  if (!existsSync(join(directory, "log"))) throw invalidLogCopy(`There is no data in ${directory}`);
  await using opened = new AsyncDisposableStack();
  const earlier = isMarkedMoved(directory) ? readCopyAttempt(directory) : undefined;
  const data = await openDataDirectory(directory, { onWarning: onNotice, allowMoved: earlier !== undefined });
  opened.defer(() => data.close());
  const entries = wrapBackendErrors(await open(url, placement?.partition));
  opened.defer(() => entries.close());
  const id = earlier?.id ?? randomUUID();
  const attempts = placement === undefined ? await listCopyAttempts(entries) : [];
  if (!attempts.includes(id)) requireDirectoryNotMoved(directory);
  if (earlier !== undefined && attempts.at(-1) === id && !(await isEmpty(entries)))
    return { position: earlier.position, bytes: earlier.bytes };
  await claimEmpty(entries, copyId);
  if (placement === undefined && !(await addCopyAttempt(entries, attempts.length, id)))
    throw logExistsError();
  const engine = await recover(data.log, data.store, placement, opened);
  await engine.checkpoint();
  const position = data.store.appliedPosition();
  await data.store.commit([{ table: "meta", key: LOG_MARK_META_KEY, value: ZERO_HASH_BYTES }], position);
  await entries.beginAt(position + 1);
  const key = identityKeyPath(directory);
  if (existsSync(key)) await entries.agree(IDENTITY_KEY_NAME, readFileSync(key));
  await using backup = await createEngineBackup(engine, { rateMax: RATE_MAX });
  // The log becomes usable after the last byte. The directory is marked before that, so the two are never both usable.
  const contents = async function* (): AsyncGenerator<Uint8Array> {
    let remaining = backup.bytes;
    for await (const chunk of backup.contents) {
      remaining -= chunk.length;
      if (remaining <= 0 && placement === undefined && !isMarkedMoved(directory)) {
        saveCopyAttempt(directory, { id, position, bytes: backup.bytes });
        markDirectoryMoved(directory, redactUrl(url));
        new NodeDisk().syncDirectory(directory);
      }
      yield chunk;
    }
  };
  await entries.files.write(checkpointName(position, ZERO_HASH_BYTES), contents(), backup.bytes);
  return { position, bytes: backup.bytes };
}

/** Returns true if the shared log at this address has no data. Creates the log's tables or streams if they are missing. */
export async function isSharedLogEmpty(url: string): Promise<boolean> {
  await using opened = new AsyncDisposableStack();
  return await isEmpty(
    opened.adopt(wrapBackendErrors(await openSharedLog(url)), (entries) => entries.close()),
  );
}

async function isEmpty(entries: SharedLogStore): Promise<boolean> {
  const { first, last } = await entries.range();
  return last < first && (await entries.files.list()).length === 0;
}

/** Removes the checkpoint of an earlier attempt, because a server may have changed the directory since then. */
async function claimEmpty(entries: SharedLogStore, copyId: string | undefined): Promise<void> {
  const { first, last } = await entries.range();
  const files = await entries.files.list();
  const isResumed =
    copyId !== undefined && Buffer.from((await entries.recall(COPY_ID)) ?? []).toString() === copyId;
  if (last >= first || (files.length > 0 && !isResumed)) throw logExistsError();
  for (const name of files) await entries.files.remove(name);
  if (copyId !== undefined) await entries.agree(COPY_ID, Buffer.from(copyId));
}

export function logExistsError(): HoldfastError {
  return invalidLogCopy(
    "A log already exists at this address",
    "Use a different schema, prefix or name in the address.",
  );
}

/** Copies one log while its servers keep running, and then marks it as moved. */
export async function copyLogToDirectory(options: LogCopyOptions): Promise<Copied> {
  const { directory, url, onNotice, placement, beforeMove } = options;
  const { destination = directory, force = false, open = openSharedLog } = options;
  const bucket = bucketOf(options);
  await using opened = new AsyncDisposableStack();
  const entries = wrapBackendErrors(await open(url, placement?.partition));
  opened.defer(() => entries.close());
  new NodeDisk().makeDirectory(directory);
  const lock = await lockDirectory(directory);
  opened.defer(() => lock.release());
  const log = await openEngineLog({ store: entries, writer: `copy ${directory}` });
  if (log.tail() < log.head()) throw invalidLogCopy("No log exists at this address");
  // A second copy would repeat the work that was in flight. The path alone could be that of another machine.
  const claim = join(directory, CLAIM_FILE);
  const isResumed =
    log.end.writer === destination && existsSync(claim) && readFileSync(claim, "utf8") === String(log.tail());
  const requireUnmoved = (): void => {
    if (hasMoved(log) && !isResumed && !force)
      throw new LogMovedError(`The log has moved to ${log.end.writer}`);
  };
  requireUnmoved();
  // The interrupted copy may have created the local log. It is empty, because no server starts on a marked directory.
  if (isResumed && isMarkedMoved(directory)) rmSync(join(directory, "log"), { recursive: true, force: true });
  const location = storeReplicaLocation(directory, onNotice);
  // Until the copy is complete, a server must not start on this directory.
  if (!isMarkedMoved(directory)) markDirectoryMoved(directory, redactUrl(url));
  const store = await openStoreReplica({
    place: location,
    log,
    storage: { backend: entries.files, bucket },
    onNotice,
    noCheckpointHint: NO_CHECKPOINT_HINT,
  });
  opened.defer(() => store.close());
  const engine = await recover(log, store, placement, opened);
  requireUnmoved();
  await beforeMove?.();
  // An earlier, interrupted copy might already have marked the log as moved.
  for (let tries = 0; !hasMoved(log); tries++) {
    for (const batch of await log.next()) engine.follow(batch);
    requireUnmoved();
    if (tries > TRIES)
      throw new Error("The servers are writing faster than the copy can read: retry when the load is lower");
    if (hasMoved(log) || !(await log.lead())) continue;
    writeFileSync(claim, String(log.tail() + 1), { mode: FILE_MODE, flush: true });
    await log.move(destination);
  }
  engine.follow({ position: log.tail(), payload: await finalBatch(engine.tables, entries) });
  await engine.checkpoint();
  const position = store.appliedPosition();
  const key = await entries.recall(IDENTITY_KEY_NAME);
  if (key !== undefined) writeFileSync(identityKeyPath(directory), key, { mode: FILE_MODE });
  createEmptyLog(join(directory, "log"), position + 1);
  clearMovedMarker(directory);
  rmSync(claim, { force: true });
  return { position, bytes: 0 };
}

/** A directory has no location to compare, so the data of a log under another name must record that it is passive. */
async function finalBatch(tables: Tables, entries: SharedLogStore): Promise<Uint8Array> {
  const writer = new BinaryWriter();
  const current = { logId: (await recallLogId(entries)) ?? "", location: entries.location };
  if (!isPassiveData(tables) && isCopiedLog(tables, current)) {
    const documents = [copiedLogChange(tables, systemClock.now())];
    encodeRecord(writer, { at: tables.meta.now, body: { kind: "keep-documents" }, documents });
  }
  return writer.take();
}

function bucketOf({ checkpoints, placement, url }: LogCopyOptions): CheckpointStorage["bucket"] {
  if (checkpoints === undefined) return undefined;
  const { address, ...s3 } = checkpoints;
  const location = placement === undefined ? address : partitionCheckpointUrl(address, placement.partition);
  return { files: openS3Checkpoints(location, s3), owner: checkpointLogId(url) };
}

function hasMoved({ end }: SharedLog): boolean {
  return end.kind === "moved";
}

/** Recovers a read-only engine. */
async function recover(
  log: PartitionLog,
  store: CheckpointStore,
  placement: OwnPartition | undefined,
  opened: AsyncDisposableStack,
): Promise<Engine> {
  const onFailed = (reason: Error): void => {
    throw reason;
  };
  const engine = await Engine.recover({
    clock: systemClock,
    log,
    store,
    placement,
    onFailed,
    onWarning: () => undefined,
  });
  opened.defer(() => engine.abandon());
  return engine;
}

export function invalidLogCopy(message: string, hint = "Nothing was changed."): HoldfastError {
  return configError(message, hint);
}
