import { TerminalError } from "@holdfast/sdk";

import type { AddressOptions, ObjectFacts, ObjectStore } from "../model/interfaces/object-store.ts";
import { asUnavailable, type BucketPlace } from "./bucket-place.ts";
import { writeUpload } from "./folder-objects.ts";
import { TREE_BYTES_MAX } from "./tar-writer.ts";

/**
 * Stores the uploads that clients send to a bucket through presigned URLs. `folder` holds the uploads whose URLs were issued
 * before the bucket was configured.
 *
 * The signature covers the size. It cannot cover the digest, because every client would then have to send an extra header.
 */
export class BucketObjects implements ObjectStore {
  readonly #place: BucketPlace;
  readonly #folder: ObjectStore;
  readonly #now: () => number;

  constructor(place: BucketPlace, folder: ObjectStore, now: () => number) {
    this.#place = place;
    this.#folder = folder;
    this.#now = now;
  }

  async addressFor(key: string, { bytes, expiresAt }: AddressOptions): Promise<string> {
    if (bytes > TREE_BYTES_MAX) {
      throw new TerminalError(`The upload exceeds ${TREE_BYTES_MAX} bytes.`, {
        code: "upload_too_large",
        status: 413,
      });
    }
    const seconds = Math.max(0, Math.floor((expiresAt - this.#now()) / 1_000));
    return this.#place.bucket.presignPut(this.#keyOf(key), bytes, seconds).catch(asUnavailable);
  }

  async has(key: string): Promise<boolean> {
    if (await this.#folder.has(key)) return true;
    return (await this.#place.bucket.sizeOf(this.#keyOf(key)).catch(asUnavailable)) !== undefined;
  }

  async fetch(key: string, file: string): Promise<ObjectFacts> {
    if (await this.#folder.has(key)) return this.#folder.fetch(key, file);
    const content = await this.#place.bucket.get(this.#keyOf(key)).catch(asUnavailable);
    return writeUpload(file, content).catch(asUnavailable);
  }

  async delete(key: string): Promise<void> {
    await this.#folder.delete(key);
    await this.#place.bucket.remove(this.#keyOf(key)).catch(asUnavailable);
  }

  #keyOf(key: string): string {
    return `${this.#place.own}uploads/${key}`;
  }
}
