/** Reads small files from an image's layers, without a container engine. */

import { posix } from "node:path";
import { pipeline, Readable } from "node:stream";
import { createGunzip, createZstdDecompress } from "node:zlib";

import { readTarContent, streamTarEntries } from "../storage/tar-entries.ts";
import { TarError } from "../storage/tar-header.ts";
import type { OciDescriptor, ImageReader } from "./manifests.ts";

/** The maximum number of uncompressed bytes and entries read from one image. */
const READ_BYTES_MAX = 1024 * 1024 * 1024;
const ENTRIES_MAX = 500_000;
/** The maximum number of bytes returned for one file. */
const FILE_BYTES_MAX = 256 * 1024;
const SHELLS = new Set(["/bin/sh", "/usr/bin/sh"]);
const WHITEOUT = ".wh.";
const OPAQUE = ".wh..wh..opq";

interface Entry {
  /** The absolute path. */
  readonly path: string;
  /** The file's contents. Undefined unless the entry is a regular file that was requested. */
  readonly text: string | undefined;
}

/** Thrown if a layer is missing, is damaged, or exceeds the read limits. */
class UnreadableLayer extends Error {}

/** Every method resolves with undefined if the layers that it needs cannot be read. */
export class ImageFs {
  readonly #reader: ImageReader;
  readonly #layers: readonly OciDescriptor[];
  #bytesLeft = READ_BYTES_MAX;
  #entriesLeft = ENTRIES_MAX;

  constructor(reader: ImageReader, layers: readonly OciDescriptor[]) {
    this.#reader = reader;
    this.#layers = layers;
  }

  /**
   * Returns the contents of those `paths` that are regular files. Reads layers from the top down, and reads no further
   * layers once `count` files have been found.
   */
  read(paths: readonly string[], count = paths.length): Promise<ReadonlyMap<string, string> | undefined> {
    return unlessUnreadable(async () => {
      const open = new Set(paths);
      const texts = new Map<string, string>();
      for (const layer of this.#layers.toReversed()) {
        if (open.size === 0 || texts.size >= count) break;
        const hidden = new Set<string>();
        for await (const { path, text } of this.#readEntries(layer, open)) {
          if (open.delete(path) && text !== undefined) texts.set(path, text);
          if (open.size === 0) break;
          for (const each of open) if (hides(path, each)) hidden.add(each);
        }
        // A whiteout applies only to lower layers.
        for (const path of hidden) open.delete(path);
      }
      return texts;
    });
  }

  /** Returns whether the image has a shell. Starts at the base layer, which usually contains it. */
  hasShell(): Promise<boolean | undefined> {
    return unlessUnreadable(async () => {
      for (const layer of this.#layers)
        for await (const { path } of this.#readEntries(layer, new Set())) if (SHELLS.has(path)) return true;
      return false;
    });
  }

  async *#readEntries(
    { digest, size }: OciDescriptor,
    requested: ReadonlySet<string>,
  ): AsyncGenerator<Entry> {
    const content = size > this.#bytesLeft ? undefined : await this.#reader.get(digest);
    if (content === undefined) throw new UnreadableLayer();
    const chunks = this.#uncompressed(content);
    try {
      // Some builders omit the blocks that end an archive.
      for await (const entry of streamTarEntries(chunks, { isEndOptional: true })) {
        if ((this.#entriesLeft -= 1) < 0) throw new UnreadableLayer();
        const path = posix.resolve("/", entry.path);
        const isNeeded = requested.has(path) && entry.type === "file";
        yield { path, text: isNeeded ? (await readTarContent(entry, FILE_BYTES_MAX)).toString() : undefined };
      }
    } finally {
      await chunks.return(undefined);
    }
  }

  /** Detects the compression from the first bytes, because media types are often wrong. */
  async *#uncompressed(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const source = content[Symbol.asyncIterator]();
    try {
      const first = await source.next();
      if (first.done === true) return;
      const head: Uint8Array = first.value;
      const complete = (async function* () {
        yield head;
        yield* { [Symbol.asyncIterator]: () => source };
      })();
      const magic = Buffer.from(head.subarray(0, 2)).toString("hex");
      const create = magic === "1f8b" ? createGunzip : magic === "28b5" ? createZstdDecompress : undefined;
      // On an error, `pipeline` destroys its last stream with that error. The loop below then throws it, so the callback can
      // be empty.
      const plain =
        create === undefined ? complete : pipeline(Readable.from(complete), create(), () => undefined);
      for await (const chunk of plain as AsyncIterable<Uint8Array>) {
        if ((this.#bytesLeft -= chunk.length) < 0) throw new UnreadableLayer();
        yield chunk;
      }
    } finally {
      await source.return?.();
    }
  }
}

/** Whether the entry is a whiteout that deletes the path. */
function hides(entry: string, path: string): boolean {
  const { dir, base } = posix.parse(entry);
  if (!base.startsWith(WHITEOUT)) return false;
  const deleted = base === OPAQUE ? dir : posix.join(dir, base.slice(WHITEOUT.length));
  return `${path}/`.startsWith(posix.join(deleted, "/"));
}

/**
 * Runs `work`, and returns undefined if a layer is unreadable. Rethrows registry and store errors, so that the step is
 * retried and a transient failure cannot change its result.
 */
async function unlessUnreadable<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await work();
  } catch (error) {
    const isDamaged =
      error instanceof TarError || /^(Z_|ZSTD_)/.test((error as NodeJS.ErrnoException).code ?? "");
    if (isDamaged || error instanceof UnreadableLayer) return undefined;
    throw error;
  }
}
