/**
 * Moves all partitions between a directory and a shared log. Each partition is copied like an ordinary log. Their outboxes
 * need no common moment, because the source never runs again.
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { shownAddress } from "@holdfast/protocol";
import { forgetMoved, hasMoved, noteMoved, requireNotMoved } from "@holdfast/storage/backup";
import {
  partitionDirectory,
  readLayout,
  writeLayout,
  type StoredLayout,
} from "@holdfast/storage/data-directory";
import { lockDirectory, NodeDisk } from "@holdfast/storage/internals";
import { type EntryStore, type PartitionMarker, putMarker, readMarker } from "@holdfast/storage/shared";

import { identityKeyPath } from "../invoker/identity-key.ts";
import {
  copyLogToDirectory,
  copyLogToShared,
  invalid,
  logExists,
  type Copied,
  type CopyOptions,
} from "./log-copy.ts";
import { openEntries, reporting } from "./shared-log-system.ts";
import { COPIED } from "./shared-partitions.ts";

export type { Copied, CopyOptions };

const FILE = { mode: 0o600, flush: true };
/** Contains the ID of the shared log, so that an interrupted copy can resume. It is removed when the copy is complete. */
const CLAIM_FILE = "copying-partitions";
const GENERATION = 1;

/**
 * Moves the data in a directory into a new shared log. Fails with `DirectoryLockedError` if a server is using the directory,
 * and with `config-invalid` if a log already exists at the address.
 */
export async function copyToShared(options: CopyOptions): Promise<Copied> {
  const { directory, url } = options;
  if (readLayout(directory) === undefined) return await copyLogToShared(options);
  await using opened = new AsyncDisposableStack();
  opened.adopt(await lockDirectory(directory), (lock) => lock.release());
  const { generation, ...layout } = readLayout(directory) as StoredLayout;
  const base = opened.adopt(reporting(await openEntries(url)), (entries) => entries.close());
  const places = Array.from({ length: layout.count }, (_, partition) => ({
    directory: partitionDirectory(directory, generation, partition),
    placement: { ...layout, partition },
  }));
  const copies: Copied[] = [];
  // The directory is marked only when all partitions have arrived, so a copy that finds the mark has only to finish.
  if (!hasMoved(directory) || !isClaimed(directory, await readMarker(base))) {
    requireNotMoved(directory);
    const marker = await putMarker(base, layout, true);
    if (marker === undefined) throw logExists();
    for (const place of places) copies.push(await copyLogToShared({ ...options, ...place }));
    const key = identityKeyPath(directory);
    if (existsSync(key)) await base.agree("identity.pem", readFileSync(key));
    writeFileSync(join(directory, CLAIM_FILE), marker.id, FILE);
  }
  for (const each of [{ directory }, ...places]) noteMoved(each.directory, shownAddress(url));
  await base.agree(COPIED, Buffer.from("yes"));
  rmSync(join(directory, CLAIM_FILE));
  return sumOf(copies, layout.count);
}

/**
 * Copies a shared log into a directory while its servers keep running, and then marks the log as moved. The servers then
 * stop, and a server can be started on the directory.
 */
export async function copyToDirectory(options: CopyOptions): Promise<Copied> {
  await using opened = new AsyncDisposableStack();
  const base = opened.adopt(reporting(await openEntries(options.url)), (entries) => entries.close());
  const marker = await readMarker(base);
  if (marker === undefined) return await copyLogToDirectory(options);
  if (marker.isCopy && (await base.recall(COPIED)) === undefined)
    throw invalid(
      "The copy into this shared log is incomplete",
      "Use the directory from which it was copied.",
    );
  new NodeDisk().makeDirectory(options.directory);
  opened.adopt(await lockDirectory(options.directory), (lock) => lock.release());
  return await copyPartitions(options, base, marker);
}

async function copyPartitions(
  options: CopyOptions,
  base: EntryStore,
  marker: PartitionMarker,
): Promise<Copied> {
  const { directory, url } = options;
  const { layout } = marker;
  const hasData =
    readLayout(directory) !== undefined ||
    [
      join(directory, "log"),
      join(directory, "checkpoint.db"),
      partitionDirectory(directory, GENERATION, 0),
    ].some((path) => existsSync(path));
  if (hasData && !isClaimed(directory, marker))
    throw invalid(`${directory} already contains data`, "Choose an empty directory.");
  writeFileSync(join(directory, CLAIM_FILE), marker.id, FILE);
  noteMoved(directory, shownAddress(url));
  // The servers stop when the first log has moved, so copy the partitions concurrently.
  const results = await Promise.allSettled(
    Array.from({ length: layout.count }, async (_, partition) => {
      const own = partitionDirectory(directory, GENERATION, partition);
      if (existsSync(join(own, "log")) && !hasMoved(own)) return { position: 0, bytes: 0 };
      return await copyLogToDirectory({ ...options, directory: own, placement: { ...layout, partition } });
    }),
  );
  const copies = results.map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
  const key = await base.recall("identity.pem");
  if (key !== undefined) writeFileSync(identityKeyPath(directory), key, FILE);
  writeLayout(directory, { ...layout, generation: GENERATION });
  forgetMoved(directory);
  rmSync(join(directory, CLAIM_FILE));
  return sumOf(copies, layout.count);
}

function isClaimed(directory: string, marker: PartitionMarker | undefined): boolean {
  const path = join(directory, CLAIM_FILE);
  return existsSync(path) && readFileSync(path, "utf8") === marker?.id;
}

function sumOf(copies: readonly Copied[], partitions: number): Copied {
  const sum = (field: "position" | "bytes"): number => copies.reduce((total, each) => total + each[field], 0);
  return { position: sum("position"), bytes: sum("bytes"), partitions };
}
