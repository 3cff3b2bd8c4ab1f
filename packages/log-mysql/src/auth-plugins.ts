/**
 * Decides which authentication methods may see the password. The driver's defaults cannot be trusted with this, because older
 * versions send a plain password, or encrypt it with any key, whenever a server asks.
 */

import { hash } from "node:crypto";

import type { AuthPlugin } from "mysql2/promise";

import type { MysqlServer } from "./address.ts";
import { SetupError } from "./errors.ts";

export const KEY_RETRIEVAL_ADVICE =
  "Enable TLS, or add allowPublicKeyRetrieval=true to the URL if you trust the network";
const PLAIN_TEXT = "MySQL asks for this user's password in plain text. Use tls=verified instead of tls=off";
const KEY_RETRIEVAL = `MySQL cannot authenticate this user with tls=off. ${KEY_RETRIEVAL_ADVICE}`;
const NONCE_BYTES = 20;
/** The response of `caching_sha2_password` if the server has verified the hash with its cache. */
const FAST_AUTH_SUCCESS = 3;

/**
 * Returns the plugins that replace those of the driver for one login. If a plugin rejects the server's request, `onRejected`
 * receives the reason, because the driver replaces the error.
 */
export function mysqlAuthPlugins(
  { isProtected, allowPublicKeyRetrieval, ssl, socketPath }: MysqlServer,
  password: string,
  onRejected: (error: SetupError) => void,
): Record<string, AuthPlugin> {
  const reject = (message: string): never => {
    const error = new SetupError(message, "See docs/reference/log-backends.md.");
    onRejected(error);
    throw error;
  };
  const plainText = {
    // A server that verifies an IAM token asks for the token itself instead of a hash.
    mysql_clear_password: () => () => (isProtected ? Buffer.from(`${password}\0`) : reject(PLAIN_TEXT)),
  };
  if (allowPublicKeyRetrieval || ssl !== undefined || socketPath !== undefined) return plainText;
  return {
    ...plainText,
    sha256_password: () => () => reject(KEY_RETRIEVAL),
    caching_sha2_password: () => {
      let requests = 0;
      return (data) => {
        if (requests++ === 0) return cachingSha2Hash(password, data.subarray(0, NONCE_BYTES));
        return data[0] === FAST_AUTH_SUCCESS ? null : reject(KEY_RETRIEVAL);
      };
    },
  };
}

/** The protocol defines the hash as SHA256(password) XOR SHA256(SHA256(SHA256(password)), nonce). */
function cachingSha2Hash(password: string, nonce: Buffer): Buffer {
  if (password === "") return Buffer.alloc(0);
  const digest = hash("sha256", password, "buffer");
  const mask = hash("sha256", Buffer.concat([hash("sha256", digest, "buffer"), nonce]), "buffer");
  return Buffer.from(digest.map((byte, index) => byte ^ mask.readUInt8(index)));
}
