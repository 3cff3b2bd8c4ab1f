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
/** A push has this time from its first blob to its manifest. */
export const GRACE_MS = 3_600_000;

/** Where a built image is put: its blobs first, then its manifest. */
export interface ImageWriter {
  has(digest: string): Promise<boolean>;
  put(blob: Descriptor, content: AsyncIterable<Uint8Array>): Promise<void>;
  putManifest(manifest: Manifest): Promise<void>;
}

/**
 * What Slipway's own registry holds: layers, configurations and manifests, by their digests, for all projects together. Which of them
 * are needed follows from the rows of the deployments, and is stored nowhere else.
 *
 * Whoever was told that a blob is there may build on it. So `collect` leaves what was asked for within the hour, and deletes nothing in
 * the first hour after a start, when nobody knows what was.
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

  /** Undefined if there is none. */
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

  /** The first part that is missing, or has another size than the manifest says. All others stay for an hour. */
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
      // An index in an index could make this walk as long as its sender likes.
      const missing = inner?.config === undefined ? digest : await this.#lacking(inner, checked);
      if (missing !== undefined) return missing;
    }
    return undefined;
  }

  /** Keys of the blobs that these manifests and indexes are made of, with their own. */
  async keysOf(digests: Iterable<string>): Promise<ReadonlySet<string>> {
    return new Set([...(await this.digestsOf(digests))].map(keyOf));
  }

  /** Digests of the blobs that these manifests and indexes are made of, with their own. */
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

  /** Deletes what none of the manifests `used` needs. One call at a time. */
  async collect(used: () => Promise<Iterable<string>>): Promise<void> {
    // Before the rows are read: whoever writes one later has asked for its blobs since.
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

  /** Resolves with its key, when no deletion of it is under way, or can begin. */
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
