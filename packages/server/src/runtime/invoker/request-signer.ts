/** Signs the engine's requests to handler endpoints. See request-signature.ts in packages/protocol for the format. */

import {
  createHash,
  createHmac,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  randomBytes,
  sign,
} from "node:crypto";

import {
  channelHkdfInfo,
  decodeBase64Url,
  EMPTY_BODY_HASH,
  encodeBase64Url,
  formatPublicKey,
  formatSignature,
  AUTH_RECORD_HEADER_BYTES,
  SIGNED_WRITE_BYTES_MAX,
  AUTH_TAG_BYTES,
  SIGNATURE_HEADER,
  SIGNATURE_LIFETIME_MS,
  type SignatureClaims,
  type SignedRequestParts,
  signedRequestText,
} from "@holdfast/protocol";

import { trimHeaderValue } from "../../base/index.ts";

const NONCE_BYTES = 16;
const SHARE_BYTES = 32;
const CHANNEL_KEY_BYTES = 32;

export type SignedHeaders = Readonly<Record<string, string>>;

/** A signed upgrade request. Its response completes the key exchange. */
export type SignedUpgrade = {
  readonly headers: SignedHeaders;
  /** Creates the sealer for the data sent after the response. Throws if the endpoint's key share is invalid. */
  readonly sealer: (endpointShare: string) => ChannelSigner;
};

export class RequestSigner {
  /** The public key that endpoints use to verify this engine. */
  readonly publicKey: string;
  readonly #privateKey: KeyObject;
  readonly #now: () => number;

  constructor(privateKey: KeyObject, now: () => number) {
    this.#privateKey = privateKey;
    this.#now = now;
    this.publicKey = formatPublicKey(rawPublicKey(createPublicKey(privateKey)));
  }

  /** Signs a request that does not open a channel. Discovery requests have neither a deployment nor a body. */
  sign(request: SignedRequestParts, deployment = "", body?: Uint8Array): SignedHeaders {
    return this.#sign(request, { deployment, channel: "", bodyHash: hashOf(body) }).headers;
  }

  signUpgrade(request: SignedRequestParts, deployment: string): SignedUpgrade {
    const own = generateKeyPairSync("x25519");
    const channel = encodeBase64Url(rawPublicKey(own.publicKey));
    const { headers, text } = this.#sign(request, { deployment, channel, bodyHash: EMPTY_BODY_HASH });
    return {
      headers,
      sealer: (endpointShare) => new ChannelSigner(channelKey(own.privateKey, endpointShare, text)),
    };
  }

  #sign(
    request: SignedRequestParts,
    about: Pick<SignatureClaims, "deployment" | "channel" | "bodyHash">,
  ): { readonly headers: SignedHeaders; readonly text: string } {
    const issuedAt = this.#now();
    const claims = {
      ...about,
      key: this.publicKey,
      issuedAt,
      expiresAt: issuedAt + SIGNATURE_LIFETIME_MS,
      nonce: encodeBase64Url(randomBytes(NONCE_BYTES)),
    };
    const text = signedRequestText(request, claims);
    const signature = sign(null, Buffer.from(text), this.#privateKey);
    return { headers: { [SIGNATURE_HEADER]: formatSignature(claims, signature) }, text };
  }
}

function hashOf(body: Uint8Array | undefined): string {
  return body === undefined ? EMPTY_BODY_HASH : encodeBase64Url(createHash("sha256").update(body).digest());
}

/** Returns the Host header for a request to `base`. The operator may override it in `headers`. */
export function hostHeaderFor(base: URL, headers: Readonly<Record<string, string>>): string {
  const own = Object.entries(headers).find(([name]) => name.toLowerCase() === "host");
  return own === undefined ? base.host : trimHeaderValue(own[1]);
}

function channelKey(own: KeyObject, endpointShare: string, text: string): Uint8Array {
  const share = decodeBase64Url(endpointShare);
  if (share?.length !== SHARE_BYTES) throw new Error("the endpoint's key share is malformed");
  const publicKey = createPublicKey({
    key: { kty: "OKP", crv: "X25519", x: endpointShare },
    format: "jwk",
  });
  const secret = diffieHellman({ privateKey: own, publicKey });
  const salt = createHash("sha256").update(text).digest();
  return new Uint8Array(hkdfSync("sha256", secret, salt, channelHkdfInfo(endpointShare), CHANNEL_KEY_BYTES));
}

function rawPublicKey(key: KeyObject): Uint8Array {
  const { x } = key.export({ format: "jwk" });
  const bytes = decodeBase64Url(x ?? "");
  if (bytes === undefined) throw new Error("the key has an unexpected type");
  return bytes;
}

const COUNTER_BYTES = 8;

/**
 * Authenticates the data that the engine sends over a signed connection, so that a network attacker cannot inject, modify,
 * replay or reorder frames. Each write becomes one record with one HMAC, instead of one HMAC per frame.
 */
export class ChannelSigner {
  readonly #key: Uint8Array;
  #count = 0n;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  seal(bytes: Uint8Array): Uint8Array {
    const records = Math.ceil(bytes.length / SIGNED_WRITE_BYTES_MAX);
    const sealed = Buffer.allocUnsafe(bytes.length + records * AUTH_RECORD_HEADER_BYTES);
    let at = 0;
    for (let from = 0; from < bytes.length; from += SIGNED_WRITE_BYTES_MAX) {
      const payload = bytes.subarray(from, from + SIGNED_WRITE_BYTES_MAX);
      sealed.writeUInt32BE(payload.length, at);
      this.#tag(payload).copy(sealed, at + 4, 0, AUTH_TAG_BYTES);
      sealed.set(payload, at + AUTH_RECORD_HEADER_BYTES);
      at += AUTH_RECORD_HEADER_BYTES + payload.length;
    }
    return sealed;
  }

  #tag(payload: Uint8Array): Buffer {
    const head = Buffer.allocUnsafe(COUNTER_BYTES + 4);
    head.writeBigUInt64BE(this.#count, 0);
    head.writeUInt32BE(payload.length, COUNTER_BYTES);
    this.#count += 1n;
    return createHmac("sha256", this.#key).update(head).update(payload).digest();
  }
}
