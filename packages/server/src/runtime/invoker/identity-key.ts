/** Reads or creates the private key file that this engine uses to sign its requests to handlers. */

import { createPrivateKey, generateKeyPairSync, type KeyObject } from "node:crypto";
import { closeSync, existsSync, fstatSync, fsyncSync, openSync, readFileSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";

import { HoldfastError } from "@holdfast/protocol";
import { NodeDisk } from "@holdfast/storage/internals";

import { configError } from "../../base/index.ts";

const FILE_NAME = "identity.pem";
const FILE_MODE = 0o600;
const GROUP_AND_OTHERS = 0o077;

/** Returns the default key path, which is used unless `identity.keyFile` is set. */
export function identityKeyPath(dataDirectory: string): string {
  return join(dataDirectory, FILE_NAME);
}

/**
 * Reads the key, or creates it if the file is missing. Throws `config-invalid` if the file does not contain an Ed25519 key,
 * or if other users can read the file. Anyone with the key could invoke every handler that trusts this engine.
 */
export function loadIdentityKey(path: string): KeyObject {
  if (!existsSync(path)) makeKey(path);
  const fd = openSync(path, "r");
  try {
    const stats = fstatSync(fd);
    if (stats.isDirectory())
      throw invalidKeyError(
        path,
        "it is a directory",
        "Remove the directory to generate a new key, or replace it with the key file.",
      );
    const { mode } = stats;
    // Windows has no permission bits.
    if (process.platform !== "win32" && (mode & GROUP_AND_OTHERS) !== 0) {
      const permissions = (mode & 0o777).toString(8);
      throw invalidKeyError(
        path,
        `other users can access it (mode ${permissions})`,
        `Run: chmod 600 ${path}. If other users may have read the key, generate a new one.`,
      );
    }
    return readKey(path, readFileSync(fd, "utf8"));
  } finally {
    closeSync(fd);
  }
}

function readKey(path: string, text: string): KeyObject {
  let key: KeyObject | undefined;
  try {
    key = createPrivateKey(text);
  } catch {
    // Handled below. The parser's message is not used, because it might quote the file.
  }
  if (key?.asymmetricKeyType === "ed25519") return key;
  throw invalidKeyError(
    path,
    "it does not contain an Ed25519 private key in PEM format",
    "Remove the file to generate a new key, or create one with: openssl genpkey -algorithm ed25519",
  );
}

function makeKey(path: string): void {
  const { privateKey } = generateKeyPairSync("ed25519");
  const unfinished = `${path}.new`;
  const fd = openSync(unfinished, "w", FILE_MODE);
  try {
    writeSync(fd, privateKey.export({ type: "pkcs8", format: "pem" }).toString());
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  // The file is renamed into place only when it is complete. The rename must be durable before this function returns,
  // because endpoints will be configured with the public key.
  const disk = new NodeDisk();
  disk.rename(unfinished, path);
  disk.syncDirectory(dirname(path));
}

function invalidKeyError(path: string, reason: string, hint: string): HoldfastError {
  return configError(`Cannot use the key file ${path}: ${reason}`, hint);
}
