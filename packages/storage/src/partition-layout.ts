/**
 * The layout file of a data directory that has several partitions. Each partition has an ordinary data directory below it.
 * The file is replaced atomically, so it always names one complete generation of those directories.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import type { Layout } from "@holdfast/engine";

import { DirectoryObstructedError } from "./directory-obstacles.ts";
import { NodeDisk } from "./log/node-disk.ts";

const LAYOUT_FILE = "partitions.json";
const FORMAT = 1;
const FILE_MODE = 0o600;

export type StoredLayout = Layout & { readonly generation: number };

export function partitionDirectory(directory: string, generation: number, partition: number): string {
  return join(directory, `partitions-${generation}`, String(partition));
}

/** Returns undefined if the directory has one partition, or does not exist. */
export function readLayout(directory: string): StoredLayout | undefined {
  const path = join(directory, LAYOUT_FILE);
  if (!existsSync(path)) return undefined;
  const { format, ...layout } = parsed(readFileSync(path, "utf8"));
  if (format === FORMAT) return layout;
  throw new DirectoryObstructedError(
    `${path} is damaged, or is from a newer version. Upgrade Holdfast, or restore a backup`,
  );
}

function parsed(text: string): StoredLayout & { readonly format?: number } {
  try {
    return { ...(JSON.parse(text) as StoredLayout) };
  } catch {
    return {} as StoredLayout;
  }
}

export function writeLayout(directory: string, layout: StoredLayout): void {
  const path = join(directory, LAYOUT_FILE);
  writeFileSync(`${path}.new`, JSON.stringify({ format: FORMAT, ...layout }), {
    mode: FILE_MODE,
    flush: true,
  });
  const disk = new NodeDisk();
  disk.rename(`${path}.new`, path);
  disk.syncDirectory(directory);
}

/** Rejects a directory that only a server with several partitions can use. */
export function requireOnePartition(directory: string): void {
  const layout = readLayout(directory);
  if (layout === undefined) return;
  throw new DirectoryObstructedError(
    `The data in ${directory} has ${layout.count} partitions, which only holdfast serve can run`,
  );
}
