/** Signs requests for Restate's SDKs. Each request carries a short-lived JWT that is signed with the engine's identity key. */

import { createPublicKey, sign, type KeyObject } from "node:crypto";

const KEY_PREFIX = "publickeyv1_";
/** How long a token is valid before and after its creation, in seconds. */
const VALIDITY_S = 60;
const KEPT_MAX = 1_000;

export class RestateRequestSigner {
  /** The public key that SDKs use to verify this engine. */
  readonly publicKey: string;
  readonly #privateKey: KeyObject;
  readonly #now: () => number;
  readonly #header: string;
  /**
   * The headers signed in the current second. They are cached because identical claims have identical signatures, and
   * signing costs more than the rest of a request.
   */
  readonly #signed = new Map<string, Readonly<Record<string, string>>>();
  #second = 0;

  /** `privateKey` is an Ed25519 key. `now` returns the time in epoch milliseconds. */
  constructor(privateKey: KeyObject, now: () => number) {
    this.#privateKey = privateKey;
    this.#now = now;
    const { x = "" } = createPublicKey(privateKey).export({ format: "jwk" });
    this.publicKey = KEY_PREFIX + encodeBase58(Buffer.from(x, "base64url"));
    this.#header = base64UrlJson({ typ: "JWT", alg: "EdDSA", kid: this.publicKey });
  }

  /** Returns the signature headers. `path` excludes the path of the deployment's URL. `key` is the service key, or "". */
  headersFor(path: string, key: string): Readonly<Record<string, string>> {
    const now = Math.floor(this.#now() / 1_000);
    if (now !== this.#second || this.#signed.size >= KEPT_MAX) this.#signed.clear();
    this.#second = now;
    // This cache key is unambiguous, because handler paths contain no spaces.
    const name = `${path} ${key}`;
    const known = this.#signed.get(name);
    if (known !== undefined) return known;
    const headers = this.#sign(path, key, now);
    this.#signed.set(name, headers);
    return headers;
  }

  #sign(path: string, key: string, now: number): Readonly<Record<string, string>> {
    const claims = {
      aud: path,
      exp: now + VALIDITY_S,
      iat: now,
      nbf: now - VALIDITY_S,
      ...(key === "" ? {} : { sub: key }),
    };
    const signed = `${this.#header}.${base64UrlJson(claims)}`;
    const signature = sign(null, Buffer.from(signed), this.#privateKey).toString("base64url");
    return { "x-restate-signature-scheme": "v1", "x-restate-jwt-v1": `${signed}.${signature}` };
  }
}

function base64UrlJson(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

/** Base58 encoding as used by Bitcoin: big-endian, without look-alike characters. */
const BASE58_ALPHABET = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

/** Takes quadratic time, so use it only for short inputs such as keys. */
export function encodeBase58(bytes: Uint8Array): string {
  let digits = "";
  for (let rest = bytes.reduce((sum, byte) => sum * 256n + BigInt(byte), 0n); rest > 0n; rest /= 58n)
    digits = BASE58_ALPHABET.charAt(Number(rest % 58n)) + digits;
  // Leading zeros do not affect the number, so they are added separately.
  let leadingZeros = 0;
  while (bytes[leadingZeros] === 0) leadingZeros += 1;
  return "1".repeat(leadingZeros) + digits;
}
