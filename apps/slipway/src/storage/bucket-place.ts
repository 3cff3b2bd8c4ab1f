import { S3Error, type S3Bucket } from "@holdfast/server";

import { StoreUnavailableError } from "../model/interfaces/blobs.ts";

/** A Slipway's part of a bucket. */
export interface BucketPlace {
  readonly bucket: S3Bucket;
  /** What its keys begin with, with a slash at its end. It writes and deletes nowhere else. */
  readonly own: string;
  /** The same of the data directories that this one is a copy of. They are only read. */
  readonly inherited: readonly string[];
}

/** Whatever the store refuses, somebody can mend while Slipway waits: a missing bucket, or credentials that have expired. */
export function asUnavailable(error: unknown): never {
  const isGivenUp = error instanceof Error && error.name === "AbortError";
  if (!(error instanceof S3Error) && !isGivenUp) throw error;
  const message = isGivenUp
    ? "Slipway stops."
    : `The store ${error.message.replace(/^The /, "fails: the ").replace(/\.\)$/, ")")}.`;
  throw new StoreUnavailableError(message);
}
