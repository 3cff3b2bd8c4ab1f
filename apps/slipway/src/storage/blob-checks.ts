import { createHash } from "node:crypto";

import { BlobMismatchError, type BlobInfo } from "../model/interfaces/blobs.ts";

const KEY = /^\w[\w.-]*(?:\/\w[\w.-]*)+$/;

/** Validates a key, so that it cannot escape its store. */
export function validateBlobKey(key: string): string {
  if (!KEY.test(key)) throw new Error(`"${key}" is not a valid blob key.`);
  return key;
}

export function validateBlobPrefix(folder: string): string {
  if (!folder.endsWith("/") || !KEY.test(`${folder}a`))
    throw new Error(`"${folder}" is not a valid blob prefix.`);
  return folder;
}

/**
 * Passes the content through, withholding the last chunk until the digest is verified. A consumer that has received all
 * `bytes` bytes therefore has the correct content.
 */
export async function* verifyBlobStream(
  content: AsyncIterable<Uint8Array>,
  { bytes, sha256 }: BlobInfo,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash("sha256");
  let count = 0;
  let last: Uint8Array | undefined;
  for await (const chunk of content) {
    if (chunk.length === 0) continue;
    count += chunk.length;
    if (count > bytes)
      throw new BlobMismatchError(`The content exceeds the declared size of ${bytes} bytes.`);
    hash.update(chunk);
    if (count < bytes) yield chunk;
    else last = chunk;
  }
  if (count < bytes)
    throw new BlobMismatchError(`The content has ${count} bytes, but ${bytes} were declared.`);
  const actual = hash.digest("hex");
  if (actual !== sha256)
    throw new BlobMismatchError(`The content has the SHA-256 digest ${actual}, not ${sha256}.`);
  if (last !== undefined) yield last;
}
