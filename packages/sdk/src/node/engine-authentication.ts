/**
 * Ensures that only trusted engines can run handlers. Verifies the signature of a request, and the records on the connection
 * that the request opens. The formats are described in request-signature.ts in the protocol package.
 */
import {
  createHash,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  verify,
  type KeyObject,
} from "node:crypto";

import {
  channelHkdfInfo,
  encodeBase64Url,
  type SignatureClaims,
  type SignedRequestParts,
} from "@holdfast/protocol";

import {
  INVALID_SIGNATURE_REJECTION,
  identityKeyBytes,
  SignatureClaimsValidator,
  type EngineAuthRejection,
} from "../endpoint/signature-claims.ts";
import { SignedChannelVerifier } from "./channel-verifier.ts";

const CHANNEL_KEY_BYTES = 32;

export type EngineSignatureVerdict =
  | { readonly ok: true; readonly claims: SignatureClaims; readonly text: string }
  | EngineAuthRejection;

/** The result of a key exchange: the key share for the response, and the opener for the engine's records. */
export type KeyExchangeResult = { readonly share: string; readonly opener: SignedChannelVerifier };

export class EngineAuthenticator {
  readonly #keys: ReadonlyMap<string, KeyObject>;
  readonly #rules: SignatureClaimsValidator;

  /** @param authorities The "host:port" addresses at which engines call this endpoint. Default: the Host header. */
  constructor(keys: readonly string[], authorities: readonly string[] | undefined, now: () => number) {
    this.#keys = new Map(keys.map((text) => [text, importKey(text)]));
    this.#rules = new SignatureClaimsValidator(keys, authorities, now);
  }

  /** Verifies that a request without a body was signed for this endpoint by a trusted engine, and is not a replay. */
  verify(request: SignedRequestParts, header: string | undefined): EngineSignatureVerdict {
    const read = this.#rules.read(request, header, false);
    if (!read.ok) return read;
    const { claims, text, signature } = read;
    const key = this.#keys.get(claims.key);
    if (key === undefined || !verify(null, new TextEncoder().encode(text), key, signature))
      return INVALID_SIGNATURE_REJECTION;
    return this.#rules.accept(claims) ?? { ok: true, claims, text };
  }
}

/**
 * Completes the key exchange of a verified upgrade. Returns undefined if the engine sent no key share, because the engine's
 * records cannot be authenticated without one.
 */
export function completeKeyExchange({
  claims,
  text,
}: Extract<EngineSignatureVerdict, { ok: true }>): KeyExchangeResult | undefined {
  if (claims.channel === "") return undefined;
  const own = generateKeyPairSync("x25519");
  const share = own.publicKey.export({ format: "jwk" }).x ?? "";
  const publicKey = createPublicKey({ key: { kty: "OKP", crv: "X25519", x: claims.channel }, format: "jwk" });
  const secret = diffieHellman({ privateKey: own.privateKey, publicKey });
  const salt = createHash("sha256").update(text).digest();
  const key = hkdfSync("sha256", secret, salt, channelHkdfInfo(share), CHANNEL_KEY_BYTES);
  return { share, opener: new SignedChannelVerifier(new Uint8Array(key)) };
}

function importKey(text: string): KeyObject {
  const x = encodeBase64Url(identityKeyBytes(text));
  return createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
}
