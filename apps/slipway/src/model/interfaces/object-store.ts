import type { BlobInfo } from "./blobs.ts";

export interface UploadUrlOptions {
  /** The size that the client declared. The store is allowed to reject an upload of any other size. */
  readonly bytes: number;
  readonly expiresAt: number;
  /** The address at which the client reaches Slipway. */
  readonly api: string;
}

/**
 * Receives uploads. A client uploads directly to a URL that Slipway issued. The completion notice may arrive early, late,
 * twice or never. Every method may throw `StoreUnavailableError`.
 */
export interface UploadStore {
  /** Returns a URL that accepts a PUT of the object until `expiresAt`, without authentication or special headers. */
  addressFor(key: string, options: UploadUrlOptions): Promise<string>;
  /** Returns whether the object exists. False until the upload is complete. */
  has(key: string): Promise<boolean>;
  /**
   * Downloads the object to a new file and returns its size and hash. If the key was uploaded several times, the file
   * contains one complete upload, but which one is unspecified.
   */
  fetch(key: string, file: string): Promise<BlobInfo>;
  /** Deletes the object. Idempotent. */
  delete(key: string): Promise<void>;
}
