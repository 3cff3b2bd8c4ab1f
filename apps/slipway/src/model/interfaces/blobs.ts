export interface BlobInfo {
  readonly bytes: number;
  /** The SHA-256 hash in hexadecimal. */
  readonly sha256: string;
}

/**
 * An inclusive byte range, as in HTTP. `first` must be within the blob. If `last` is omitted or past the end, the range
 * extends to the end.
 */
export interface BlobRange {
  readonly first: number;
  readonly last?: number;
}

/**
 * Stores large objects by key, such as "trees/<hex>.tar". Each consumer uses its own first path segment. Segments contain
 * letters, digits, ".", "_" and "-", and no key is a parent directory of another. A key always refers to the same content.
 *
 * A blob is either complete or missing, even after a crash. No method buffers a whole blob in memory. Every method may throw
 * `StoreUnavailableError`, and so may reading the content.
 */
export interface BlobStore {
  /** @throws BlobMismatchError if the content does not match `info`. Any existing blob under the key is then unchanged. */
  put(key: string, content: AsyncIterable<Uint8Array>, info: BlobInfo): Promise<void>;
  /**
   * Moves a file from the data directory into the store, without copying if possible. The caller must have written, verified
   * and synced the file.
   */
  moveIn(key: string, file: string): Promise<void>;
  /** Returns the content, or undefined if the blob does not exist. The caller must read it to the end or exit the loop. */
  get(key: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** Returns the size in bytes, or undefined if the blob does not exist. */
  sizeOf(key: string): Promise<number | undefined>;
  /** Returns all keys that start with `folder`, sorted. `folder` ends with a slash. */
  list(folder: string): Promise<readonly string[]>;
  /** Deletes a blob. Idempotent. */
  delete(key: string): Promise<void>;
}

export class BlobMismatchError extends Error {
  override readonly name = "BlobMismatchError";
}

/**
 * Thrown when the store does not respond or denies access. A retry may succeed. The message is user-facing and contains no
 * secrets.
 */
export class StoreUnavailableError extends Error {
  override readonly name = "StoreUnavailableError";
  readonly code = "store_unavailable";
}
