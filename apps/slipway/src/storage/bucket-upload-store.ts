import type { UploadUrlOptions, ObjectInfo, ObjectStore } from "../model/interfaces/object-store.ts";
import { throwUnavailable, type BucketLocation } from "./bucket-location.ts";
import { requireUploadSize, writeUpload } from "./folder-upload-store.ts";

/**
 * Stores the uploads that clients send to a bucket through presigned URLs. `folder` holds the uploads whose URLs were issued
 * before the bucket was configured.
 *
 * The signature covers the size. It cannot cover the digest, because every client would then have to send an extra header.
 */
export class BucketUploadStore implements ObjectStore {
  readonly #location: BucketLocation;
  readonly #folder: ObjectStore;
  readonly #now: () => number;

  constructor(location: BucketLocation, folder: ObjectStore, now: () => number) {
    this.#location = location;
    this.#folder = folder;
    this.#now = now;
  }

  async addressFor(key: string, { bytes, expiresAt }: UploadUrlOptions): Promise<string> {
    requireUploadSize(bytes);
    const seconds = Math.max(0, Math.floor((expiresAt - this.#now()) / 1_000));
    return this.#location.bucket.presignPut(this.#objectKey(key), bytes, seconds).catch(throwUnavailable);
  }

  async has(key: string): Promise<boolean> {
    if (await this.#folder.has(key)) return true;
    return (await this.#location.bucket.sizeOf(this.#objectKey(key)).catch(throwUnavailable)) !== undefined;
  }

  async fetch(key: string, file: string): Promise<ObjectInfo> {
    if (await this.#folder.has(key)) return this.#folder.fetch(key, file);
    const content = await this.#location.bucket.get(this.#objectKey(key)).catch(throwUnavailable);
    return writeUpload(file, content).catch(throwUnavailable);
  }

  async delete(key: string): Promise<void> {
    await this.#folder.delete(key);
    await this.#location.bucket.remove(this.#objectKey(key)).catch(throwUnavailable);
  }

  #objectKey(key: string): string {
    return `${this.#location.own}uploads/${key}`;
  }
}
