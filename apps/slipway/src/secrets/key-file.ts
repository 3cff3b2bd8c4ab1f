/**
 * The file `secrets.key`. It contains either the key, or a reference to a key that the operator supplies. A reference has a
 * fingerprint, so Slipway never starts with a key that cannot decrypt its data.
 */

import { createHmac, randomBytes } from "node:crypto";
import { dirname } from "node:path";

import { readIfExists, replaceFileSync } from "./private-files.ts";

export interface SecretsEncryptionKey {
  readonly key: Uint8Array;
  /**
   * Distinguishes data directories that were created with the same supplied key. Without it, a Slipway on an empty volume
   * would recognize the objects of its predecessor in a cluster, and delete them. Empty if Slipway generated the key.
   */
  readonly salt: string;
}

/** The key is missing, damaged or wrong. The message gives the next action. */
export class SecretsKeyError extends Error {
  override readonly name = "SecretsKeyError";
  readonly code = "secrets_key_unusable";
}

const KEY_BYTES = 32;
const SALT_BYTES = 16;
const REFERENCE = /^external fingerprint=([\da-f]{64}) salt=([\da-f]*)\n$/;

/** Reads the key, or creates one if there is none. With `externalKey`, the file holds only a reference afterwards. */
export function loadOrCreateSecretsKey(path: string, externalKey?: Uint8Array): SecretsEncryptionKey {
  const content = readIfExists(path);
  if (content === undefined) {
    if (externalKey !== undefined)
      return storeReference(path, { key: externalKey, salt: randomBytes(SALT_BYTES).toString("hex") });
    const key = randomBytes(KEY_BYTES);
    replaceFileSync(path, key);
    return { key, salt: "" };
  }
  const installation = toKey(path, content, externalKey);
  return externalKey !== undefined && content.length === KEY_BYTES
    ? storeReference(path, installation)
    : installation;
}

/** Throws `SecretsKeyError` unless the key of an existing installation is usable. Writes nothing. */
export function checkSecretsKeyFile(path: string, externalKey?: Uint8Array): SecretsEncryptionKey {
  const content = readIfExists(path);
  if (content === undefined) throw new SecretsKeyError(`${path} is missing. Restore it from a backup.`);
  return toKey(path, content, externalKey);
}

function toKey(path: string, content: Buffer, externalKey: Uint8Array | undefined): SecretsEncryptionKey {
  if (content.length === KEY_BYTES) {
    if (externalKey === undefined) return { key: content, salt: "" };
    if (content.equals(externalKey)) return { key: externalKey, salt: "" };
    throw new SecretsKeyError(
      `--secrets-key-file differs from the key of this data directory. Use a copy of ${path}, or remove the setting.`,
    );
  }
  const [, fingerprint, salt = ""] = REFERENCE.exec(content.toString()) ?? [];
  if (fingerprint === undefined)
    throw new SecretsKeyError(
      `${path} is not a valid key: it has ${content.length} bytes instead of ${KEY_BYTES}. Restore it from a backup.`,
    );
  if (externalKey === undefined)
    throw new SecretsKeyError(
      `${dirname(path)} does not contain its encryption key. Supply the key with --secrets-key-file.`,
    );
  if (keyFingerprint(externalKey) === fingerprint) return { key: externalKey, salt };
  throw new SecretsKeyError(
    `--secrets-key-file is not the key that ${dirname(path)} was encrypted with. Supply the original key.`,
  );
}

export function keyFingerprint(key: Uint8Array): string {
  return createHmac("sha256", key).update("key fingerprint").digest("hex");
}

export interface KeyReference {
  readonly fingerprint: string;
  readonly salt: string;
}

export function formatKeyReference({ fingerprint, salt }: KeyReference): string {
  return `external fingerprint=${fingerprint} salt=${salt}\n`;
}

function storeReference(path: string, installation: SecretsEncryptionKey): SecretsEncryptionKey {
  replaceFileSync(
    path,
    formatKeyReference({ fingerprint: keyFingerprint(installation.key), salt: installation.salt }),
  );
  return installation;
}
