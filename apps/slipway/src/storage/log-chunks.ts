/**
 * The stored form of deployment logs. Each log file is a segment. Its text and its times are cut into chunks at fixed offsets,
 * and a record per deployment lists the segments. A chunk's key contains its byte range, so a key's content never changes: a
 * growing last chunk is replaced with one under a new key.
 */

import { createHash } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";

import type { BlobStore } from "../model/interfaces/blobs.ts";
import { logTimesPath } from "../processes/log-times.ts";
import { SLIPWAY_LOG_PREFIX } from "../processes/rotating-log.ts";
import { readFileData } from "./folder-blob-store.ts";

/** The prefix of both the record names and the blob keys. The deployment ID follows it. */
export const LOGS_PREFIX = "logs/";
const CHUNK_BYTES = 256 * 1024;
const PARTS = ["times", "text"] as const;
const MISSING_NOTE = `\n${SLIPWAY_LOG_PREFIX}a part of this log is no longer in the store\n`;

type Part = (typeof PARTS)[number];

export interface StoredSegment {
  /** See `LogSegment.id`. Two numbers, separated by a colon. */
  readonly id: string;
  readonly source: string;
  readonly bytes: Readonly<Record<Part, number>>;
}

export interface LogIndex {
  /** Oldest first. */
  readonly segments: readonly StoredSegment[];
  /** See `LogArchive.setPosition`. */
  readonly positions: readonly (readonly [writer: string, position: string])[];
}

export interface LogChunk {
  readonly key: string;
  readonly part: Part;
  readonly first: number;
  readonly last: number;
}

/** Lists the non-empty files that writers have created in a deployment's directory. A rotated file precedes its successor. */
export function listLogFiles(
  directory: string,
): readonly { readonly source: string; readonly path: string; readonly inode: string }[] {
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true) return [];
  return readdirSync(directory)
    .toSorted()
    .toReversed()
    .flatMap((name) => {
      const source = /^(.+)\.log(?:\.1)?$/.exec(name)?.[1];
      if (source === undefined) return [];
      const path = join(directory, name);
      const { dev, ino, size } = statSync(path);
      return size === 0 ? [] : [{ source, path, inode: `${dev}:${ino}` }];
    });
}

export function measureSegment(path: string): StoredSegment["bytes"] {
  const sizeOf = (part: Part): number => statSync(partPath(path, part), { throwIfNoEntry: false })?.size ?? 0;
  return { text: sizeOf("text"), times: sizeOf("times") };
}

export function listChunks(deployment: string, { id, bytes }: StoredSegment): readonly LogChunk[] {
  return PARTS.flatMap((part) =>
    Array.from({ length: Math.ceil(bytes[part] / CHUNK_BYTES) }, (_, index) => {
      const first = index * CHUNK_BYTES;
      const last = Math.min(first + CHUNK_BYTES, bytes[part]) - 1;
      return {
        key: `${LOGS_PREFIX}${deployment}/${id.replace(":", "-")}.${part}.${first}-${last}`,
        part,
        first,
        last,
      };
    }),
  );
}

export async function uploadChunk(blobs: BlobStore, path: string, chunk: LogChunk): Promise<void> {
  const content = await buffer(readFileData(partPath(path, chunk.part), chunk));
  const sha256 = createHash("sha256").update(content).digest("hex");
  await blobs.put(chunk.key, Readable.from([content]), { bytes: content.length, sha256 });
}

/** Writes a segment's files. `path` exists only once both are complete. A missing chunk ends the text with a note. */
export async function downloadSegment(
  blobs: BlobStore,
  chunks: readonly LogChunk[],
  path: string,
): Promise<void> {
  for (const part of PARTS) {
    {
      await using file = await open(`${path}.partial`, "w", 0o600);
      for (const { key } of chunks.filter((chunk) => chunk.part === part)) {
        const content = await blobs.get(key);
        if (content === undefined) {
          if (part === "text") await file.writeFile(MISSING_NOTE);
          break;
        }
        await file.writeFile(await buffer(content));
      }
    }
    await rename(`${path}.partial`, partPath(path, part));
  }
}

function partPath(path: string, part: Part): string {
  return part === "text" ? path : logTimesPath(path);
}
