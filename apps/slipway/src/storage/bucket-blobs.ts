import { rm, stat } from "node:fs/promises";

import { S3Error } from "@holdfast/server";

import type { BlobFacts, BlobRange, Blobs } from "../model/interfaces/blobs.ts";
import { checkedFolder, checkedKey, verified } from "./blob-checks.ts";
import { asUnavailable, type BucketPlace } from "./bucket-place.ts";
import { piecesOf } from "./folder-blobs.ts";

/**
 * Stores blobs in a bucket. Blobs written to `folder` before the bucket was configured stay there until they are deleted,
 * and are read locally.
 */
export class BucketBlobs implements Blobs {
  readonly #place: BucketPlace;
  readonly #prefixes: readonly string[];
  readonly #folder: Blobs;

  constructor(place: BucketPlace, folder: Blobs) {
    this.#place = place;
    this.#prefixes = [place.own, ...place.inherited];
    this.#folder = folder;
  }

  async put(key: string, content: AsyncIterable<Uint8Array>, facts: BlobFacts): Promise<void> {
    await this.#write(key, verified(content, facts), facts.bytes);
  }

  async moveIn(key: string, file: string): Promise<void> {
    await this.#write(key, piecesOf(file), (await stat(file)).size);
    await rm(file);
  }

  async #write(key: string, content: AsyncIterable<Uint8Array>, bytes: number): Promise<void> {
    const { bucket, own } = this.#place;
    await bucket.put(own + checkedKey(key), content, bytes).catch(asUnavailable);
  }

  async get(key: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined> {
    const near = await this.#folder.get(checkedKey(key), range);
    if (near !== undefined) return near;
    for (const prefix of this.#prefixes) {
      try {
        return contentOf(await this.#place.bucket.get(prefix + key, range));
      } catch (error) {
        if (!(error instanceof S3Error) || error.code !== "NoSuchKey") asUnavailable(error);
      }
    }
    return undefined;
  }

  async sizeOf(key: string): Promise<number | undefined> {
    let bytes = await this.#folder.sizeOf(checkedKey(key));
    for (const prefix of this.#prefixes)
      bytes ??= await this.#place.bucket.sizeOf(prefix + key).catch(asUnavailable);
    return bytes;
  }

  async list(folder: string): Promise<readonly string[]> {
    const keys = new Set(await this.#folder.list(checkedFolder(folder)));
    for (const prefix of this.#prefixes) {
      const found = await this.#place.bucket.list(prefix + folder).catch(asUnavailable);
      // Some stores also list folder entries.
      for (const key of found) if (!key.endsWith("/")) keys.add(key.slice(prefix.length));
    }
    return [...keys].toSorted();
  }

  async delete(key: string): Promise<void> {
    const { bucket, own } = this.#place;
    await this.#folder.delete(checkedKey(key));
    await bucket.remove(own + key).catch(asUnavailable);
  }
}

async function* contentOf(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* content;
  } catch (error) {
    asUnavailable(error);
  }
}
