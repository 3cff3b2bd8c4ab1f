import { rm, stat } from "node:fs/promises";

import { S3Error, type S3Bucket } from "@holdfast/server";

import {
  StoreUnavailableError,
  type BlobInfo,
  type BlobRange,
  type BlobStore,
} from "../model/interfaces/blobs.ts";
import type { UploadUrlOptions, UploadStore } from "../model/interfaces/object-store.ts";
import { validateBlobPrefix, validateBlobKey, verifyBlobStream } from "./blob-checks.ts";
import { GENERATION_SEPARATOR, type DeletionFence } from "./deletion-fence.ts";
import { readFileData } from "./folder-blob-store.ts";
import { listUploadFiles, requireUploadSize, writeUpload } from "./folder-upload-store.ts";

/**
 * Stores blobs in a bucket. Blobs written to `folder` before the bucket was configured stay there until they are deleted,
 * and are read locally. Replicas have no `folder`, and delete through a `fence`.
 */
export class BucketBlobStore implements BlobStore {
  readonly #location: BucketLocation;
  readonly #prefixes: readonly string[];
  readonly #folder: BlobStore | undefined;
  readonly #fence: DeletionFence | undefined;

  constructor(location: BucketLocation, folder?: BlobStore, fence?: DeletionFence) {
    this.#fence = fence;
    this.#location = location;
    this.#prefixes = [location.own, ...location.inherited];
    this.#folder = folder;
  }

  async put(key: string, content: AsyncIterable<Uint8Array>, info: BlobInfo): Promise<void> {
    await this.#write(key, verifyBlobStream(content, info), info.bytes);
  }

  async moveIn(key: string, file: string): Promise<void> {
    await this.#write(key, readFileData(file), (await stat(file)).size);
    await rm(file);
  }

  async #write(key: string, content: AsyncIterable<Uint8Array>, bytes: number): Promise<void> {
    const { bucket, own } = this.#location;
    await bucket.put(own + this.#objectName(key), content, bytes).catch(throwStoreDown);
  }

  async get(key: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined> {
    const near = await this.#folder?.get(validateBlobKey(key), range);
    if (near !== undefined) return near;
    for (const prefix of this.#prefixes) {
      try {
        return readContent(await this.#location.bucket.get(prefix + this.#objectName(key), range));
      } catch (error) {
        if (!(error instanceof S3Error) || error.code !== "NoSuchKey") throwStoreDown(error);
      }
    }
    return undefined;
  }

  async sizeOf(key: string): Promise<number | undefined> {
    let bytes = await this.#folder?.sizeOf(validateBlobKey(key));
    for (const prefix of this.#prefixes)
      bytes ??= await this.#location.bucket.sizeOf(prefix + this.#objectName(key)).catch(throwStoreDown);
    return bytes;
  }

  async list(folder: string): Promise<readonly string[]> {
    validateBlobPrefix(folder);
    const keys = new Set(await this.#folder?.list(folder));
    for (const prefix of this.#prefixes) {
      const found = await this.#location.bucket.list(prefix + folder).catch(throwStoreDown);
      // Some stores also list folder entries.
      for (const key of found)
        if (!key.endsWith("/")) keys.add(key.slice(prefix.length).split(GENERATION_SEPARATOR)[0] ?? "");
    }
    return [...keys].toSorted();
  }

  async delete(key: string): Promise<void> {
    const { bucket, own } = this.#location;
    validateBlobKey(key);
    await this.#folder?.delete(key);
    const remove = (name: string): Promise<void> => bucket.remove(own + name).catch(throwStoreDown);
    await (this.#fence === undefined ? remove(key) : this.#fence.delete(key, remove));
  }

  /** Uploads a blob that exists only in the folder. The local file remains. */
  async copyToBucket(key: string): Promise<void> {
    const { bucket, own } = this.#location;
    const bytes = await this.#folder?.sizeOf(key);
    if (bytes === undefined || (await bucket.sizeOf(own + key).catch(throwStoreDown)) === bytes) return;
    const content = await this.#folder?.get(key);
    if (content !== undefined) await this.#write(key, content, bytes);
  }

  /** Returns a URL that serves the blob for `seconds`, or undefined if the blob does not exist. */
  async presign(key: string, seconds: number): Promise<string | undefined> {
    const { bucket } = this.#location;
    await this.copyToBucket(key);
    for (const name of this.#prefixes.map((prefix) => prefix + this.#objectName(key)))
      if ((await bucket.sizeOf(name).catch(throwStoreDown)) !== undefined)
        return bucket.presignGet(name, seconds).catch(throwStoreDown);
    return undefined;
  }

  #objectName(key: string): string {
    validateBlobKey(key);
    return this.#fence?.objectName(key) ?? key;
  }
}

async function* readContent(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* content;
  } catch (error) {
    throwStoreDown(error);
  }
}

/** The part of a bucket that belongs to one Slipway installation. */
export interface BucketLocation {
  readonly bucket: S3Bucket;
  /** The key prefix, with a trailing slash. Slipway writes and deletes only under this prefix. */
  readonly own: string;
  /**
   * The key prefixes of the data directories from which this data directory was copied. Slipway only reads under these
   * prefixes.
   */
  readonly inherited: readonly string[];
}

/**
 * Rethrows a bucket error as `StoreUnavailableError`. Every such error is treated as temporary, even a missing bucket or
 * expired credentials, because an operator can fix it while Slipway waits.
 */
export function throwStoreDown(error: unknown): never {
  if (error instanceof Error && error.name === "AbortError")
    throw new StoreUnavailableError("Slipway is shutting down.");
  if (!(error instanceof S3Error)) throw error;
  // Only the error of a request has a code or a cause, and its message starts with the endpoint.
  const isOfRequest = error.code !== undefined || error.cause !== undefined;
  const subject = isOfRequest ? "The store" : "The store is unavailable.";
  throw new StoreUnavailableError(`${subject} ${error.message.replace(/\.\)$/, ")")}.`);
}

/**
 * Stores the uploads that clients send to a bucket through presigned URLs. `folder` holds the uploads whose URLs were issued
 * before the bucket was configured.
 *
 * The signature covers the size. It cannot cover the digest, because every client would then have to send an extra header.
 */
export class BucketUploadStore implements UploadStore {
  readonly #location: BucketLocation;
  readonly #folder: UploadStore;
  readonly #now: () => number;

  constructor(location: BucketLocation, folder: UploadStore, now: () => number) {
    this.#location = location;
    this.#folder = folder;
    this.#now = now;
  }

  async addressFor(key: string, { bytes, expiresAt }: UploadUrlOptions): Promise<string> {
    requireUploadSize(bytes);
    const seconds = Math.max(0, Math.floor((expiresAt - this.#now()) / 1_000));
    return this.#location.bucket.presignPut(this.#objectKey(key), bytes, seconds).catch(throwStoreDown);
  }

  async has(key: string): Promise<boolean> {
    if (await this.#folder.has(key)) return true;
    return (await this.#find(key)) !== undefined;
  }

  async fetch(key: string, file: string): Promise<BlobInfo> {
    if (await this.#folder.has(key)) return this.#folder.fetch(key, file);
    const found = this.#location.inherited.length > 0 ? await this.#find(key) : undefined;
    const content = await this.#location.bucket.get(found ?? this.#objectKey(key)).catch(throwStoreDown);
    return writeUpload(file, content).catch(throwStoreDown);
  }

  async delete(key: string): Promise<void> {
    await this.#folder.delete(key);
    await this.#location.bucket.remove(this.#objectKey(key)).catch(throwStoreDown);
  }

  /** The upload's URL may have been issued before the prefix changed. */
  async #find(key: string): Promise<string | undefined> {
    const { bucket, own, inherited } = this.#location;
    for (const name of [own, ...inherited].map((prefix) => uploadObjectKey(prefix, key)))
      if ((await bucket.sizeOf(name).catch(throwStoreDown)) !== undefined) return name;
    return undefined;
  }

  #objectKey(key: string): string {
    return uploadObjectKey(this.#location.own, key);
  }
}

/** Copies the complete uploads in a directory to the place where a `BucketUploadStore` finds them. Idempotent. */
export async function copyUploadsToBucket(directory: string, location: BucketLocation): Promise<void> {
  for (const { key, path } of await listUploadFiles(directory)) {
    const [name, { size }] = [uploadObjectKey(location.own, key), await stat(path)];
    if ((await location.bucket.sizeOf(name).catch(throwStoreDown)) !== size)
      await location.bucket.put(name, readFileData(path), size).catch(throwStoreDown);
  }
}

function uploadObjectKey(prefix: string, key: string): string {
  return `${prefix}uploads/${key}`;
}
