import { Readable } from "node:stream";

import type { BlobRange, Blobs } from "../model/interfaces/blobs.ts";
import {
  hexOf,
  parseManifest,
  readDocument,
  type Descriptor,
  type ImageReader,
  type Manifest,
} from "./manifests.ts";

const FOLDER = "images/";
/**
 * The maximum time between the upload of a push's first blob and the upload of its manifest. Unreferenced blobs are kept
 * this long.
 */
export const GRACE_MS = 3_600_000;

/** The destination of a built image. Write the blobs first, then the manifest. */
export interface ImageWriter {
  has(digest: string): Promise<boolean>;
  put(blob: Descriptor, content: AsyncIterable<Uint8Array>): Promise<void>;
  putManifest(manifest: Manifest): Promise<void>;
}

/**
 * Stores the layers, configurations and manifests of Slipway's own registry by digest, shared across all projects. Only the
 * deployment rows determine which blobs are needed.
 *
 * Once the registry reports that a blob exists, a client may rely on it. `collect` therefore keeps blobs that were requested
 * within the last hour. It deletes nothing in the first hour after startup, because it has no record of earlier requests.
 */
export class ImageStore implements ImageReader, ImageWriter {
  readonly #blobs: Blobs;
  readonly #now: () => number;
  readonly #openedAt: number;
  readonly #wantedAt = new Map<string, number>();
  readonly #deleting = new Map<string, Promise<unknown>>();

  constructor(blobs: Blobs, now: () => number = Date.now) {
    this.#blobs = blobs;
    this.#now = now;
    this.#openedAt = now();
  }

  /** Returns the blob's size, or undefined if it does not exist. */
  async sizeOf(digest: string): Promise<number | undefined> {
    return this.#blobs.sizeOf(await this.#want(digest));
  }

  async has(digest: string): Promise<boolean> {
    return (await this.sizeOf(digest)) !== undefined;
  }

  get(digest: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined> {
    return this.#blobs.get(keyOf(digest), range);
  }

  async put({ digest, size }: Descriptor, content: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#blobs.put(await this.#want(digest), content, { bytes: size, sha256: hexOf(digest) });
  }

  /** See `Blobs.moveIn`. */
  async moveIn(digest: string, file: string): Promise<void> {
    await this.#blobs.moveIn(await this.#want(digest), file);
  }

  putManifest({ digest, bytes }: Manifest): Promise<void> {
    return this.put({ digest, size: bytes.length }, Readable.from([bytes]));
  }

  async document(digest: string): Promise<Uint8Array | undefined> {
    const content = await this.get(digest);
    return content && readDocument(content);
  }

  async manifest(digest: string): Promise<Manifest | undefined> {
    const bytes = await this.document(digest);
    return bytes && parseManifest(bytes);
  }

  /**
   * Returns the digest of the first part that is missing or whose size differs from the manifest. Protects the parts that
   * exist from garbage collection for an hour.
   */
  lacking(manifest: Manifest): Promise<string | undefined> {
    return this.#lacking(manifest, new Set());
  }

  /** `checked` holds the parts already found, so a part that is listed repeatedly costs one lookup. */
  async #lacking(manifest: Manifest, checked: Set<string>): Promise<string | undefined> {
    const isIndex = manifest.config === undefined;
    for (const { digest, size } of manifest.parts) {
      const part = `${isIndex ? "manifest" : "blob"} ${digest} ${size}`;
      if (checked.has(part)) continue;
      checked.add(part);
      if ((await this.sizeOf(digest)) !== size) return digest;
      if (!isIndex) continue;
      const inner = await this.manifest(digest);
      // Reject nested indexes, which would let a client make this traversal arbitrarily long.
      const missing = inner?.config === undefined ? digest : await this.#lacking(inner, checked);
      if (missing !== undefined) return missing;
    }
    return undefined;
  }

  /** Returns the keys of these manifests and indexes and of all blobs that they reference. */
  async keysOf(digests: Iterable<string>): Promise<ReadonlySet<string>> {
    return new Set([...(await this.digestsOf(digests))].map(keyOf));
  }

  /** Returns the digests of these manifests and indexes and of all blobs that they reference. */
  async digestsOf(digests: Iterable<string>): Promise<ReadonlySet<string>> {
    const all = new Set<string>();
    const manifests = new Set(digests);
    for (const digest of manifests) {
      all.add(digest);
      const manifest = await this.manifest(digest);
      for (const part of manifest?.parts ?? []) {
        if (manifest?.config === undefined) manifests.add(part.digest);
        else all.add(part.digest);
      }
    }
    return all;
  }

  /** Deletes the blobs that no manifest in `used` references. Must not be called concurrently. */
  async collect(used: () => Promise<Iterable<string>>): Promise<void> {
    // Compute the cutoff before reading the rows. A row written later references only blobs that were requested after the
    // cutoff.
    const since = this.#now() - GRACE_MS;
    if (this.#openedAt > since) return;
    const kept = await this.keysOf(await used());
    for (const key of await this.#blobs.list(FOLDER)) {
      if (kept.has(key) || (this.#wantedAt.get(key) ?? since) > since) continue;
      const deleted = this.#blobs.delete(key);
      this.#deleting.set(key, Promise.allSettled([deleted]));
      await deleted.finally(() => this.#deleting.delete(key));
    }
    for (const [key, at] of this.#wantedAt) if (at <= since) this.#wantedAt.delete(key);
  }

  /** Protects a blob from collection and waits for any deletion in flight. Resolves with the blob's key. */
  async #want(digest: string): Promise<string> {
    const key = keyOf(digest);
    this.#wantedAt.set(key, this.#now());
    await this.#deleting.get(key);
    return key;
  }
}

function keyOf(digest: string): string {
  return FOLDER + hexOf(digest);
}
