export interface BlobFacts {
  readonly bytes: number;
  /** In hexadecimal digits. */
  readonly sha256: string;
}

/** Bytes `first` to `last`, both included, as in HTTP. `first` is within the blob. Without `last`, or with one behind the end: to the end. */
export interface BlobRange {
  readonly first: number;
  readonly last?: number;
}

/**
 * Large contents by their keys, such as "trees/<hex>.tar". Each user has a first part of its own. Parts have letters, digits, ".", "_"
 * and "-", and no key is the folder of another. A key always stands for the same content.
 *
 * A blob is complete or missing, also after a crash. No method needs memory for a whole one. Every method, and the reading of a
 * content, may throw `StoreUnavailableError`.
 */
export interface Blobs {
  /** @throws BlobMismatchError if the content is not what `facts` say. What the key had before is untouched then. */
  put(key: string, content: AsyncIterable<Uint8Array>, facts: BlobFacts): Promise<void>;
  /** Stores a file of the data directory that the caller has written, checked and synced, if possible without a copy. Then it is gone. */
  moveIn(key: string, file: string): Promise<void>;
  /** Undefined if there is none. The caller reads the content to its end, or leaves its loop. */
  get(key: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** In bytes. Undefined if there is none. */
  sizeOf(key: string): Promise<number | undefined>;
  /** All keys that begin with `folder`, which ends with a slash. Sorted. */
  list(folder: string): Promise<readonly string[]>;
  /** Doing it again changes nothing. */
  delete(key: string): Promise<void>;
}

export class BlobMismatchError extends Error {
  override readonly name = "BlobMismatchError";
}

/** The store does not answer, or refuses Slipway. The same may succeed later. The message is for people, and has no secret. */
export class StoreUnavailableError extends Error {
  override readonly name = "StoreUnavailableError";
}
