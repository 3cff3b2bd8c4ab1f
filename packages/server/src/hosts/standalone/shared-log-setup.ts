/** Opens a shared log at startup, and checks that it has the partitions that the settings specify. */

import { hash, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";

import { evenLayout } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import {
  type DatabasePasswordProvider,
  type SharedLogStore,
  type PartitionLayoutMarker,
  putPartitionMarker,
  readLogPartitionMarker,
  LOG_NONEMPTY_KEY,
} from "@holdfast/storage/shared";

import { configError, type ServerLog } from "../../base/index.ts";
import { loadIdentityKey, identityKeyPath } from "../../runtime/index.ts";
import type { LoadedConfig } from "./config.ts";
import { requireSameLog } from "./member-data-directory.ts";
import {
  isTemporaryLogError,
  openSharedLog,
  awaitLogRequest,
  wrapBackendErrors,
  LOG_RESTORE_HINT,
} from "./shared-log-backend.ts";

const FILE_MODE = 0o600;
/** How long startup retries after the first failure of the shared log's backend, and the retry interval. */
const RETRY_TIMEOUT_MS = 10_000;
const RETRY_MS = 500;
/** The name of the agreed value that `log copy` sets when all partitions have arrived. */
export const LOG_COPY_COMPLETE_KEY = "is copied";
const SECRET = "secret of the servers";
/** The name of the agreed value that records whether servers or embedded replicas use the log. */
const HOST_KIND = "host kind";
/** The name of the agreed value that contains the identity key. */
export const IDENTITY_KEY_NAME = "identity.pem";
/** The generation of the directories that hold copies of shared logs. New local logs start at 1. */
export const SHARED_LOG_DIR_GENERATION = 0;

/** `open` replaces the connection to the backend in tests. */
type LogAddress = { readonly url: string; readonly open?: typeof openSharedLog };

/**
 * Opens a shared log and runs `check`, retrying briefly if the backend is unreachable. The backend may still be starting, a
 * secret may be in the middle of its renewal, or several servers may be creating the log concurrently.
 */
export async function openLogWithRetries<Result>(
  {
    url,
    partition,
    password,
    log,
    open = openSharedLog,
  }: LogAddress & {
    readonly password?: DatabasePasswordProvider | undefined;
    readonly partition?: number | "members" | undefined;
    readonly log: ServerLog;
  },
  check: (entries: SharedLogStore) => Promise<Result>,
): Promise<readonly [SharedLogStore, Result]> {
  // The first attempt does not count, because a long login timeout or many partitions could use up the whole time.
  for (let until: number | undefined; ;) {
    let entries: SharedLogStore | undefined;
    try {
      entries = await open(url, partition, { password });
      return [entries, await check(wrapBackendErrors(entries))];
    } catch (error) {
      await entries?.close();
      if (!isTemporaryLogError(error) || performance.now() > (until ?? Infinity)) throw error;
      if (until === undefined) {
        log.warn(`${error.message}. Retrying for up to ${RETRY_TIMEOUT_MS / 1_000} seconds`);
        until = performance.now() + RETRY_TIMEOUT_MS;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

/** Ensures that all servers sign their requests to handlers with the same key. */
async function agreeOnIdentity(entries: SharedLogStore, directory: string): Promise<void> {
  const path = identityKeyPath(directory);
  loadIdentityKey(path); // Creates the key if it is missing.
  const own = readFileSync(path);
  const agreed = await entries.agree(IDENTITY_KEY_NAME, own);
  if (!own.equals(agreed)) writeFileSync(path, agreed, { mode: FILE_MODE });
}

/** Returns the secret and the ID of a log. Rejects if the directory has a copy of another log. */
export async function agreeOnClusterSecret(
  entries: SharedLogStore,
  directory: string,
): Promise<{ readonly secret: Uint8Array; readonly logId: string }> {
  const secret = await awaitLogRequest(entries.agree(SECRET, randomBytes(32)));
  const logId = idOf(secret);
  requireSameLog(logId, directory);
  return { secret, logId };
}

/** Returns the agreed values that the log must have once it has a leader. The log of a partition has no identity key. */
export async function sharedLogMetadata(
  entries: SharedLogStore,
  secret: Uint8Array,
): Promise<Map<string, Uint8Array>> {
  // A repair stores the values in this order. See `joinUnpartitionedLog`.
  const kind = await awaitLogRequest(entries.recall(HOST_KIND));
  const values = new Map<string, Uint8Array>(kind === undefined ? [] : [[HOST_KIND, kind]]);
  values.set(SECRET, secret).set(LOG_NONEMPTY_KEY, new Uint8Array(0));
  const identity = await awaitLogRequest(entries.recall(IDENTITY_KEY_NAME));
  return identity === undefined ? values : values.set(IDENTITY_KEY_NAME, identity);
}

/**
 * Returns the ID under which handlers compare the epochs of leaders. A copy of a log has the same `logId`, and soon a higher
 * epoch, which must not fence the leader of the original.
 */
export function logFencingId(logId: string, { location }: SharedLogStore): string {
  return idOf(Buffer.from(`${logId} ${location}`));
}

/** Returns undefined if no server has used the log yet. */
export async function recallLogId(entries: SharedLogStore): Promise<string | undefined> {
  const secret = await entries.recall(SECRET);
  return secret && idOf(secret);
}

function idOf(secret: Uint8Array): string {
  return hash("sha256", secret).slice(0, 16);
}

/**
 * Records the ID of each partition's log in `base` before the partition is first used, and rejects any other log afterward.
 * A missing log would otherwise be created again, and its partition would serve empty state. Returns the IDs.
 */
export async function requirePartitionLogs(
  base: SharedLogStore,
  { url, open = openSharedLog }: LogAddress,
  count: number,
): Promise<readonly string[]> {
  const ids: string[] = [];
  for (let partition = 0; partition < count; partition++) {
    await using opened = new AsyncDisposableStack();
    const entries = opened.adopt(wrapBackendErrors(await open(url, partition)), (each) => each.close());
    const id = Buffer.from(idOf(await entries.agree(SECRET, randomBytes(32))));
    if (!id.equals(await base.agree(`log of partition ${partition}`, id)))
      throw missingPartitionLogError(partition);
    ids.push(id.toString());
  }
  return ids;
}

/** Rejects a log that has been deleted or replaced since `requirePartitionLogs`. A new copy has no other record of the ID. */
export async function requirePartitionLogId(
  entries: SharedLogStore,
  partition: number,
  id: string | undefined,
): Promise<void> {
  const stored = await recallLogId(entries);
  if (stored === undefined || stored !== id) throw missingPartitionLogError(partition);
}

function missingPartitionLogError(partition: number): HoldfastError {
  return configError(
    `The shared log of partition ${partition} is missing, or belongs to another installation`,
    `Its name in the backend contains _p${partition}. ${LOG_RESTORE_HINT}`,
  );
}

/** Prepares a server that has one partition, or an embedded replica. The first to join determines which kind may use the log. */
export async function joinUnpartitionedLog(
  entries: SharedLogStore,
  directory: string,
  kind: "standalone" | "embedded",
): Promise<void> {
  const conflict = await partitionedLogError(entries);
  if (conflict !== undefined) throw conflict;
  // A leader of one kind cannot serve the followers of the other.
  // The kind is stored before the secret, so a log with only a secret belongs to servers of an earlier version.
  const proposed = (await entries.recall(SECRET)) === undefined ? kind : "standalone";
  if (!Buffer.from(kind).equals(await entries.agree(HOST_KIND, Buffer.from(proposed))))
    throw configError(
      kind === "embedded"
        ? "This shared log belongs to standalone servers, so an embedded engine cannot join it"
        : "This shared log belongs to the embedded replicas of an application, so a server cannot join it",
      "Use a separate log. To move the data, run holdfast log copy into a directory, and from there into a new log.",
    );
  await agreeOnIdentity(entries, directory);
}

/** Returns the error for a server with one partition, if the log has several. */
export async function partitionedLogError(entries: SharedLogStore): Promise<HoldfastError | undefined> {
  const marker = await readLogPartitionMarker(entries);
  return marker && partitionCountError(marker.layout.count, 1);
}

/** Prepares a server that has several partitions. The first server determines the layout. */
export async function joinPartitionedLog(
  { values, sources }: LoadedConfig,
  log: ServerLog,
): Promise<{
  readonly marker: PartitionLayoutMarker;
  readonly secret: Uint8Array;
  readonly logIds: readonly string[];
}> {
  const { data, "partitions.count": count } = values;
  const pinned = [...new Set(values["partitions.pinned"])].toSorted();
  const address = { url: values["log.url"], log };
  const [opened, joined] = await openLogWithRetries(address, async (entries) => {
    const marker =
      (await readLogPartitionMarker(entries)) ??
      (await putPartitionMarker(entries, evenLayout(count, pinned), false)) ??
      (await readLogPartitionMarker(entries));
    if (marker === undefined) throw partitionCountError(1, count);
    await requirePartitionLayout(entries, marker, { values, sources });
    const { secret } = await agreeOnClusterSecret(entries, data);
    const logIds = await requirePartitionLogs(entries, address, count);
    await agreeOnIdentity(entries, data);
    return { marker, secret, logIds };
  });
  await opened.close();
  return joined;
}

export type MembershipLog = {
  readonly store: SharedLogStore;
  readonly cluster: string;
  readonly replicas: number;
  readonly replaceMs: number;
};

/** Returns undefined if this server holds every partition. It then needs no further tables, streams or privileges. */
export async function openMembershipLog(
  { values }: LoadedConfig,
  marker: PartitionLayoutMarker,
  log: ServerLog,
): Promise<MembershipLog | undefined> {
  const replicas = values["cluster.replicas"] || marker.replicas;
  if (replicas === undefined) return undefined;
  try {
    const [store] = await openLogWithRetries(
      { url: values["log.url"], partition: "members", log },
      requireNoData,
    );
    return { store, cluster: marker.id, replicas, replaceMs: values["cluster.replaceAfter"] };
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const problem = `the membership log, whose name ends in _members, is unusable. ${error.message}`;
    if (values["cluster.replicas"] !== 0)
      throw configError(`cluster.replicas is set, but ${problem}`, error.hint);
    log.warn(`This server holds every partition, because ${problem}. ${error.hint}`);
    return undefined;
  }
}

/** Heartbeats would destroy another installation's log that happens to have the name of the membership log. */
async function requireNoData(entries: SharedLogStore): Promise<void> {
  const keys = [await entries.recall(SECRET), await entries.recall(LOG_COPY_COMPLETE_KEY)];
  if (keys.some((key) => key !== undefined) || (await entries.files.list()).length > 0)
    throw configError(
      "Another installation has a log with that name",
      "Move one of the installations with holdfast log copy.",
    );
}

/** Rejects unless the partitions are complete and have the layout that the settings specify. */
export async function requirePartitionLayout(
  entries: SharedLogStore,
  { layout, isCopy }: PartitionLayoutMarker,
  { values, sources }: Pick<LoadedConfig, "values" | "sources">,
): Promise<void> {
  const count = values["partitions.count"];
  const pinned = [...new Set(values["partitions.pinned"])].toSorted();
  if (layout.count !== count) throw partitionCountError(layout.count, count);
  if (sources["partitions.pinned"] !== "default" && !isDeepStrictEqual(layout.pinned, pinned))
    throw configError(
      `The shared log has the pinned services [${layout.pinned.join(", ")}], but the settings specify [${pinned.join(", ")}]`,
      "Remove partitions.pinned.",
    );
  if (isCopy && (await entries.recall(LOG_COPY_COMPLETE_KEY)) === undefined)
    throw configError(
      "The copy into this shared log is incomplete",
      "Wait for holdfast log copy, or repeat it.",
    );
}

export function partitionCountError(stored: number, requested: number): HoldfastError {
  const message = `The shared log has ${stored} ${stored === 1 ? "partition" : "partitions"}, but the settings specify ${requested}`;
  const hint = `Start the server with --partitions ${stored}. To add partitions, see docs/operations/partitions.md.`;
  return new HoldfastError("config-invalid", { storedPartitions: stored }, { message, hint });
}
