import { Readable } from "node:stream";

import type { BlobRange, BlobStore } from "../model/interfaces/blobs.ts";
import {
  ociDigestHex,
  parseOciManifest,
  readOciDocument,
  type OciDescriptor,
  type ImageReader,
  type ImageManifest,
} from "./manifests.ts";

const FOLDER = "images/";
/**
 * The maximum time between the upload of a push's first blob and the upload of its manifest. Unreferenced blobs are kept
 * this long.
 */
export const IMAGE_PUSH_GRACE_MS = 3_600_000;

/** The destination of a built image. Write the blobs first, then the manifest. */
export interface ImageWriter {
  has(digest: string): Promise<boolean>;
  put(blob: OciDescriptor, content: AsyncIterable<Uint8Array>): Promise<void>;
  putManifest(manifest: ImageManifest): Promise<void>;
}

/**
 * Stores the layers, configurations and manifests of Slipway's own registry by digest, shared across all projects. Only the
 * deployment rows determine which blobs are needed.
 *
 * Once the registry reports that a blob exists, a client may rely on it. `collect` therefore keeps blobs that were requested
 * within the last hour. It deletes nothing in the first hour after startup, because it has no record of earlier requests.
 */
export class ImageStore implements ImageReader, ImageWriter {
  readonly #blobs: BlobStore;
  readonly #now: () => number;
  readonly #openedAt: number;
  readonly #requestedAt = new Map<string, number>();
  readonly #deleting = new Map<string, Promise<unknown>>();

  constructor(blobs: BlobStore, now: () => number = Date.now) {
    this.#blobs = blobs;
    this.#now = now;
    this.#openedAt = now();
  }

  /** Returns the blob's size, or undefined if it does not exist. */
  async sizeOf(digest: string): Promise<number | undefined> {
    return this.#blobs.sizeOf(await this.#protect(digest));
  }

  async has(digest: string): Promise<boolean> {
    return (await this.sizeOf(digest)) !== undefined;
  }

  get(digest: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined> {
    return this.#blobs.get(blobKey(digest), range);
  }

  async put({ digest, size }: OciDescriptor, content: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#blobs.put(await this.#protect(digest), content, {
      bytes: size,
      sha256: ociDigestHex(digest),
    });
  }

  /** See `BlobStore.moveIn`. */
  async moveIn(digest: string, file: string): Promise<void> {
    await this.#blobs.moveIn(await this.#protect(digest), file);
  }

  putManifest({ digest, bytes }: ImageManifest): Promise<void> {
    return this.put({ digest, size: bytes.length }, Readable.from([bytes]));
  }

  async document(digest: string): Promise<Uint8Array | undefined> {
    const content = await this.get(digest);
    return content && readOciDocument(content);
  }

  async manifest(digest: string): Promise<ImageManifest | undefined> {
    const bytes = await this.document(digest);
    return bytes && parseOciManifest(bytes);
  }

  /**
   * Returns the digest of the first part that is missing or whose size differs from the manifest. Protects the parts that
   * exist from garbage collection for an hour.
   */
  lacking(manifest: ImageManifest): Promise<string | undefined> {
    return this.#findMissing(manifest, new Set());
  }

  /** `checked` holds the parts already found, so a part that is listed repeatedly costs one lookup. */
  async #findMissing(manifest: ImageManifest, checked: Set<string>): Promise<string | undefined> {
    const isIndex = manifest.config === undefined;
    for (const { digest, size } of manifest.parts) {
      const part = `${isIndex ? "manifest" : "blob"} ${digest} ${size}`;
      if (checked.has(part)) continue;
      checked.add(part);
      if ((await this.sizeOf(digest)) !== size) return digest;
      if (!isIndex) continue;
      const inner = await this.manifest(digest);
      // Reject nested indexes, which would let a client make this traversal arbitrarily long.
      const missing = inner?.config === undefined ? digest : await this.#findMissing(inner, checked);
      if (missing !== undefined) return missing;
    }
    return undefined;
  }

  /** Returns the keys of these manifests and indexes and of all blobs that they reference. */
  async blobKeys(digests: Iterable<string>): Promise<ReadonlySet<string>> {
    return new Set([...(await this.digestsOf(digests))].map(blobKey));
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
    const since = this.#now() - IMAGE_PUSH_GRACE_MS;
    if (this.#openedAt > since) return;
    const retained = await this.blobKeys(await used());
    for (const key of await this.#blobs.list(FOLDER)) {
      if (retained.has(key) || (this.#requestedAt.get(key) ?? since) > since) continue;
      const deleted = this.#blobs.delete(key);
      this.#deleting.set(key, Promise.allSettled([deleted]));
      await deleted.finally(() => this.#deleting.delete(key));
    }
    for (const [key, at] of this.#requestedAt) if (at <= since) this.#requestedAt.delete(key);
  }

  /** Protects a blob from collection and waits for any deletion in flight. Resolves with the blob's key. */
  async #protect(digest: string): Promise<string> {
    const key = blobKey(digest);
    this.#requestedAt.set(key, this.#now());
    await this.#deleting.get(key);
    return key;
  }
}

function blobKey(digest: string): string {
  return FOLDER + ociDigestHex(digest);
}
