import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";
import { closeSync, fsyncSync, openSync, readFileSync, writeSync } from "node:fs";

import { TerminalError } from "@holdfast/sdk";

import type { Secrets } from "../model/interfaces/secrets.ts";

const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** The version prefix of every sealed string, to allow for future formats. */
const FORM = "v1";

/**
 * Encrypts with a key from a file that only its owner can read. A copy of the data directory without that file does not
 * reveal any variables.
 */
export class FileSecrets implements Secrets {
  readonly #key: Uint8Array;

  private constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** Reads the key, or creates one if there is none. */
  static open(path: string): FileSecrets {
    const key = readKey(path) ?? createKey(path);
    if (key.length === KEY_BYTES) return new FileSecrets(key);
    throw new Error(
      `${path} is not a valid key: it has ${key.length} bytes instead of ${KEY_BYTES}. Restore it from a backup.`,
    );
  }

  /** Derives a secret for another purpose. It is stable for the lifetime of the key, and does not reveal the key. */
  derive(purpose: string): string {
    return createHmac("sha256", this.#key).update(purpose).digest("base64url");
  }

  seal(text: string, context: string): string {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, nonce).setAAD(Buffer.from(context));
    const body = Buffer.concat([cipher.update(text, "utf8"), cipher.final()]);
    return `${FORM}:${Buffer.concat([nonce, cipher.getAuthTag(), body]).toString("base64")}`;
  }

  open(sealed: string, context: string): string {
    try {
      const [form, body = ""] = sealed.split(":");
      if (form !== FORM) throw new Error(`unknown format "${form}"`);
      const bytes = Buffer.from(body, "base64");
      const nonce = bytes.subarray(0, NONCE_BYTES);
      const decipher = createDecipheriv(CIPHER, this.#key, nonce).setAAD(Buffer.from(context));
      decipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
      const text = decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES), undefined, "utf8");
      return text + decipher.final("utf8");
    } catch (error) {
      throw new TerminalError(
        "The variables cannot be decrypted: secrets.key is not the key that encrypted them.",
        {
          code: "secret_decrypt_failed",
          status: 500,
          cause: error,
        },
      );
    }
  }
}

function readKey(path: string): Uint8Array | undefined {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Creates a key and syncs it to disk before anything is sealed with it. */
function createKey(path: string): Uint8Array {
  const key = randomBytes(KEY_BYTES);
  const file = openSync(path, "wx", 0o600);
  try {
    writeSync(file, key);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  return key;
}
