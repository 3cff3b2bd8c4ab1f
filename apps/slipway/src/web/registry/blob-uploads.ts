import { createHash, randomUUID, type Hash } from "node:crypto";
import { open, rm } from "node:fs/promises";
import { join } from "node:path";

import type { ImageStore } from "../../images/image-store.ts";
import { requireFreeSpace } from "../../storage/free-space.ts";
import { digestMismatch, RegistryError } from "./registry-error.ts";

const MB = 1024 * 1024;
/** Free space is checked each time this many bytes have been written. */
const SPACE_CHECK_BYTES = 32 * MB;

export interface BlobUploadLimits {
  readonly blobBytes: number;
  readonly atOnce: number;
  /** An upload is discarded after it has been idle for this long. */
  readonly idleMs: number;
}

export const REGISTRY_UPLOAD_LIMITS: BlobUploadLimits = {
  blobBytes: 5 * 1024 * MB,
  atOnce: 200,
  idleMs: 600_000,
};

type Content = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

interface Upload {
  readonly project: string;
  readonly file: string;
  /** The running hash of the `bytes` bytes in the file. */
  readonly hash: Hash;
  readonly idle: NodeJS.Timeout;
  bytes: number;
  isBusy: boolean;
}

/**
 * Tracks in-progress blob uploads. They are temporary files in the work directory, so a crash discards them and the client
 * resends them.
 */
export class RegistryBlobUploads {
  readonly #imageStore: ImageStore;
  readonly #directory: string;
  readonly #limits: BlobUploadLimits;
  readonly #uploads = new Map<string, Upload>();

  constructor(imageStore: ImageStore, directory: string, limits: BlobUploadLimits) {
    this.#imageStore = imageStore;
    this.#directory = directory;
    this.#limits = limits;
  }

  begin(project: string): string {
    const { atOnce, idleMs } = this.#limits;
    if (this.#uploads.size >= atOnce) {
      const message = `Too many concurrent uploads. The limit is ${atOnce}.`;
      throw new RegistryError(429, "TOOMANYREQUESTS", message, { "Retry-After": "10" });
    }
    const id = randomUUID();
    const idle = setTimeout(() => {
      if (upload.isBusy) idle.refresh();
      else this.#drop(id).catch(() => undefined); // Ignore errors, because Slipway empties the directory at its next start.
    }, idleMs).unref();
    const upload = {
      project,
      file: join(this.#directory, `blob-${id}`),
      hash: createHash("sha256"),
      idle,
      bytes: 0,
      isBusy: false,
    };
    this.#uploads.set(id, upload);
    return id;
  }

  /** Throws unless the upload was started in this repository. */
  requireIn(project: string, id: string): void {
    if (this.#find(id).project !== project) throw unknownUpload();
  }

  /** Returns the number of bytes received. */
  bytesOf(id: string): number {
    return this.#find(id).bytes;
  }

  /**
   * Appends content. If the transfer is interrupted, the received bytes are kept, so the client can query the offset and
   * resume.
   */
  append(id: string, content: Content): Promise<void> {
    return this.#withLock(id, (upload) => this.#write(id, upload, content, false));
  }

  /** Appends the final bytes, and stores the blob if it matches `digest`. */
  finish(id: string, content: Content, digest: string): Promise<void> {
    return this.#withLock(id, async (upload) => {
      await this.#write(id, upload, content, true);
      try {
        const actual = `sha256:${upload.hash.digest("hex")}`;
        if (actual !== digest) throw digestMismatch(digest, actual);
        await this.#imageStore.moveIn(digest, upload.file);
      } finally {
        await this.#drop(id);
      }
    });
  }

  cancel(id: string): Promise<void> {
    return this.#withLock(id, () => this.#drop(id));
  }

  async #write(id: string, upload: Upload, content: Content, isLast: boolean): Promise<void> {
    const { blobBytes } = this.#limits;
    await using file = await open(upload.file, "a", 0o600);
    let checkAt = 0;
    for await (const chunk of content) {
      try {
        if (upload.bytes + chunk.length > blobBytes)
          throw new RegistryError(
            413,
            "SIZE_INVALID",
            `A layer must not exceed ${Math.floor(blobBytes / MB)} MB.`,
          );
        if (upload.bytes >= checkAt) {
          await requireFreeSpace(this.#directory, 0);
          checkAt = upload.bytes + SPACE_CHECK_BYTES;
        }
        await file.appendFile(chunk);
      } catch (error) {
        await this.#drop(id); // Discard the upload, because the file may contain part of this chunk.
        throw error;
      }
      upload.hash.update(chunk);
      upload.bytes += chunk.length;
    }
    if (isLast) await file.sync();
  }

  async #withLock(id: string, work: (upload: Upload) => Promise<void>): Promise<void> {
    const upload = this.#find(id);
    if (upload.isBusy)
      throw new RegistryError(409, "BLOB_UPLOAD_INVALID", "Another request is writing to this upload.");
    upload.isBusy = true;
    try {
      await work(upload);
    } finally {
      upload.isBusy = false;
      if (this.#uploads.has(id)) upload.idle.refresh();
    }
  }

  #find(id: string): Upload {
    const upload = this.#uploads.get(id);
    if (upload !== undefined) return upload;
    throw unknownUpload();
  }

  async #drop(id: string): Promise<void> {
    const upload = this.#uploads.get(id);
    if (upload === undefined) return;
    this.#uploads.delete(id);
    clearTimeout(upload.idle);
    await rm(upload.file, { force: true });
  }
}

function unknownUpload(): RegistryError {
  const message = "Unknown upload. Slipway may have restarted since the upload began. Push the image again.";
  return new RegistryError(404, "BLOB_UPLOAD_UNKNOWN", message);
}
