import { S3Error, type S3Bucket } from "@holdfast/server";

import { StoreUnavailableError } from "../model/interfaces/blobs.ts";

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
export function throwUnavailable(error: unknown): never {
  const isGivenUp = error instanceof Error && error.name === "AbortError";
  if (!(error instanceof S3Error) && !isGivenUp) throw error;
  const message = isGivenUp
    ? "Slipway is shutting down."
    : `The store ${error.message.replace(/^The /, "is unavailable: the ").replace(/\.\)$/, ")")}.`;
  throw new StoreUnavailableError(message);
}
