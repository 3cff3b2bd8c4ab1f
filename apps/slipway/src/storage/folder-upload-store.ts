import { createHash, randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { copyFile, mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import type { BlobInfo } from "../model/interfaces/blobs.ts";
import type { UploadUrlOptions, UploadStore } from "../model/interfaces/object-store.ts";
import type { SecretCipher } from "../model/interfaces/secret-cipher.ts";
import { ignoreMissingFile } from "../secrets/private-files.ts";
import { requireFreeSpace } from "./free-space.ts";
import { renameWithRetry } from "./rename-with-retry.ts";
import { FILE_TREE_BYTES_MAX } from "./tar-writer.ts";

const SEALED_FOR = "upload";
/** The suffix of files that are still being written. No key has this suffix. */
const PART = ".part";
const SEPARATOR = "~";
const SUFFIX_BYTES = 4;

/**
 * Stores objects as files named `key~sha256` in a directory. An object gets its final name once it is complete and durable.
 * The first write wins: later uploads with the same key are discarded.
 */
export class FolderObjectStore implements UploadStore {
  readonly #directory: string;
  readonly #secrets: SecretCipher;
  readonly #now: () => number;

  constructor(directory: string, secrets: SecretCipher, now: () => number) {
    this.#directory = directory;
    this.#secrets = secrets;
    this.#now = now;
  }

  addressFor(key: string, { expiresAt, api }: UploadUrlOptions): Promise<string> {
    const pass = this.#secrets.seal(JSON.stringify({ key, expiresAt }), SEALED_FOR);
    return Promise.resolve(`${api}/v1/uploads/${key}?pass=${encodeURIComponent(pass)}`);
  }

  async accept(key: string, pass: string, content: AsyncIterable<Uint8Array>): Promise<BlobInfo> {
    this.#check(key, pass);
    const known = await this.#readInfo(key);
    if (known !== undefined) return known;
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const part = join(this.#directory, `${key}.${randomBytes(SUFFIX_BYTES).toString("hex")}${PART}`);
    try {
      const info = await writeUpload(part, content);
      await renameWithRetry(part, join(this.#directory, key + SEPARATOR + info.sha256));
      return info;
    } finally {
      await rm(part, { force: true });
    }
  }

  async has(key: string): Promise<boolean> {
    return (await this.#findName(key)) !== undefined;
  }

  async #readInfo(key: string): Promise<BlobInfo | undefined> {
    const name = await this.#findName(key);
    if (name === undefined) return undefined;
    const { size: bytes } = await stat(join(this.#directory, name));
    return { bytes, sha256: name.slice(key.length + SEPARATOR.length) };
  }

  async fetch(key: string, file: string): Promise<BlobInfo> {
    const info = await this.#readInfo(key);
    if (info === undefined) throw new Error(`The object ${key} does not exist.`);
    const path = join(this.#directory, key + SEPARATOR + info.sha256);
    await copyFile(path, file, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    return info;
  }

  async delete(key: string): Promise<void> {
    for (const name of await this.#names()) {
      const isOurs = name.startsWith(key + SEPARATOR) || (name.startsWith(`${key}.`) && name.endsWith(PART));
      if (isOurs) await rm(join(this.#directory, name), { force: true });
    }
  }

  #check(key: string, pass: string): void {
    let sealed: { readonly key?: unknown; readonly expiresAt?: unknown } = {};
    try {
      sealed = JSON.parse(this.#secrets.open(pass, SEALED_FOR)) as typeof sealed;
    } catch {
      // Treat a forged upload token like a missing one.
    }
    if (sealed.key !== key)
      throw new TerminalError("The upload URL is invalid.", { code: "not_found", status: 404 });
    if (Number(sealed.expiresAt) > this.#now()) return;
    throw new TerminalError("The upload URL has expired.", { code: "upload_expired", status: 410 });
  }

  async #findName(key: string): Promise<string | undefined> {
    return (await this.#names()).find((name) => name.startsWith(key + SEPARATOR));
  }

  async #names(): Promise<readonly string[]> {
    return (await readdir(this.#directory).catch(ignoreMissingFile)) ?? [];
  }
}

/** Lists the complete uploads in the directory of a `FolderObjectStore`. */
export async function listUploadFiles(
  directory: string,
): Promise<readonly { readonly key: string; readonly path: string }[]> {
  return ((await readdir(directory).catch(ignoreMissingFile)) ?? [])
    .filter((name) => name.includes(SEPARATOR))
    .map((name) => ({ key: name.slice(0, name.indexOf(SEPARATOR)), path: join(directory, name) }));
}

/** Writes an upload to a new file, enforcing the source size limit and the free space limit. */
export async function writeUpload(part: string, content: AsyncIterable<Uint8Array>): Promise<BlobInfo> {
  const hash = createHash("sha256");
  let bytes = 0;
  await using file = await open(part, "wx", 0o600);
  for await (const chunk of content) {
    bytes += chunk.length;
    requireUploadSize(bytes);
    await requireFreeSpace(dirname(part), chunk.length);
    hash.update(chunk);
    await file.writeFile(chunk);
  }
  await file.sync();
  return { bytes, sha256: hash.digest("hex") };
}

export function requireUploadSize(bytes: number): void {
  if (bytes <= FILE_TREE_BYTES_MAX) return;
  const message = `The upload exceeds ${FILE_TREE_BYTES_MAX} bytes.`;
  throw new TerminalError(message, { code: "upload_too_large", status: 413 });
}
