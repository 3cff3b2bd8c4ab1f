import { rm, stat } from "node:fs/promises";

import { S3Error } from "@holdfast/server";

import type { BlobInfo, BlobRange, BlobStore } from "../model/interfaces/blobs.ts";
import { validateBlobFolder, validateBlobKey, verifyDigest } from "./blob-checks.ts";
import { throwUnavailable, type BucketLocation } from "./bucket-location.ts";
import { readChunks } from "./folder-blobs.ts";

/**
 * Stores blobs in a bucket. Blobs written to `folder` before the bucket was configured stay there until they are deleted,
 * and are read locally.
 */
export class BucketBlobs implements BlobStore {
  readonly #location: BucketLocation;
  readonly #prefixes: readonly string[];
  readonly #folder: BlobStore;

  constructor(location: BucketLocation, folder: BlobStore) {
    this.#location = location;
    this.#prefixes = [location.own, ...location.inherited];
    this.#folder = folder;
  }

  async put(key: string, content: AsyncIterable<Uint8Array>, info: BlobInfo): Promise<void> {
    await this.#write(key, verifyDigest(content, info), info.bytes);
  }

  async moveIn(key: string, file: string): Promise<void> {
    await this.#write(key, readChunks(file), (await stat(file)).size);
    await rm(file);
  }

  async #write(key: string, content: AsyncIterable<Uint8Array>, bytes: number): Promise<void> {
    const { bucket, own } = this.#location;
    await bucket.put(own + validateBlobKey(key), content, bytes).catch(throwUnavailable);
  }

  async get(key: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined> {
    const near = await this.#folder.get(validateBlobKey(key), range);
    if (near !== undefined) return near;
    for (const prefix of this.#prefixes) {
      try {
        return readContent(await this.#location.bucket.get(prefix + key, range));
      } catch (error) {
        if (!(error instanceof S3Error) || error.code !== "NoSuchKey") throwUnavailable(error);
      }
    }
    return undefined;
  }

  async sizeOf(key: string): Promise<number | undefined> {
    let bytes = await this.#folder.sizeOf(validateBlobKey(key));
    for (const prefix of this.#prefixes)
      bytes ??= await this.#location.bucket.sizeOf(prefix + key).catch(throwUnavailable);
    return bytes;
  }

  async list(folder: string): Promise<readonly string[]> {
    const keys = new Set(await this.#folder.list(validateBlobFolder(folder)));
    for (const prefix of this.#prefixes) {
      const found = await this.#location.bucket.list(prefix + folder).catch(throwUnavailable);
      // Some stores also list folder entries.
      for (const key of found) if (!key.endsWith("/")) keys.add(key.slice(prefix.length));
    }
    return [...keys].toSorted();
  }

  async delete(key: string): Promise<void> {
    const { bucket, own } = this.#location;
    await this.#folder.delete(validateBlobKey(key));
    await bucket.remove(own + key).catch(throwUnavailable);
  }
}

async function* readContent(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* content;
  } catch (error) {
    throwUnavailable(error);
  }
}
