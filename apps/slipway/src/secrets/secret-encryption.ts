import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";

import { TerminalError } from "@holdfast/sdk/v1";

import type { SecretCipher } from "../model/interfaces/secret-cipher.ts";
import { loadOrCreateSecretsKey, type SecretsEncryptionKey } from "./key-file.ts";

const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** The version prefix of every sealed string, to allow for future formats. */
const FORM = "v1";

/**
 * Encrypts with a key from a file that only its owner can read. A copy of the data directory without that file does not
 * reveal any variables.
 */
export class KeyFileSecretCipher implements SecretCipher {
  readonly #key: Uint8Array;
  readonly #salt: string;

  constructor({ key, salt }: SecretsEncryptionKey) {
    this.#key = key;
    this.#salt = salt;
  }

  /** See `loadOrCreateSecretsKey`. */
  static open(path: string, externalKey?: Uint8Array): KeyFileSecretCipher {
    return new KeyFileSecretCipher(loadOrCreateSecretsKey(path, externalKey));
  }

  /** Derives a secret for another purpose. It is stable for the lifetime of the data directory, and does not reveal the key. */
  derive(purpose: string): string {
    return createHmac("sha256", this.#key)
      .update(purpose + this.#salt)
      .digest("base64url");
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
