/** Verifies that a request was signed by a trusted engine. Uses the Web Crypto API, which is available in every runtime. */
import {
  encodeBase64Url,
  SIGNATURE_HEADER,
  type SignatureClaims,
  type SignedRequestParts,
} from "@holdfast/protocol";

import {
  INVALID_SIGNATURE_REJECTION,
  identityKeyBytes,
  SignatureClaimsValidator,
  type EngineAuthRejection,
} from "./signature-claims.ts";

const ALGORITHM = "Ed25519";

export class RequestSignatureVerifier {
  readonly #rules: SignatureClaimsValidator;
  /** Keys are imported on the first request, because some runtimes do not allow asynchronous work before then. */
  readonly #keys = new Map<string, Promise<CryptoKey>>();

  /** Throws if a key is malformed. */
  constructor(keys: readonly string[], authorities: readonly string[] | undefined, now: () => number) {
    for (const key of keys) identityKeyBytes(key);
    this.#rules = new SignatureClaimsValidator(keys, authorities, now);
  }

  /** Verifies only the header. The caller verifies the body with `matchesSignedBody`. */
  async verify(
    request: Request,
    signedPath: string,
  ): Promise<{ readonly ok: true; readonly claims: SignatureClaims } | EngineAuthRejection> {
    const header = request.headers.get(SIGNATURE_HEADER) ?? undefined;
    const read = this.#rules.read(signedPart(request, signedPath), header, request.method === "POST");
    if (!read.ok) return read;
    const { claims, text, signature } = read;
    const key = await this.#key(claims.key);
    const isGenuine = await crypto.subtle.verify(
      ALGORITHM,
      key,
      new Uint8Array(signature),
      new TextEncoder().encode(text),
    );
    return isGenuine ? (this.#rules.accept(claims) ?? { ok: true, claims }) : INVALID_SIGNATURE_REJECTION;
  }

  #key(text: string): Promise<CryptoKey> {
    const known = this.#keys.get(text);
    if (known !== undefined) return known;
    const key = crypto.subtle.importKey("raw", identityKeyBytes(text), ALGORITHM, false, ["verify"]);
    this.#keys.set(text, key);
    return key;
  }
}

export async function matchesSignedBody(
  claims: SignatureClaims,
  body: Uint8Array<ArrayBuffer>,
): Promise<boolean> {
  return encodeBase64Url(new Uint8Array(await crypto.subtle.digest("SHA-256", body))) === claims.bodyHash;
}

function signedPart({ method, headers, url }: Request, path: string): SignedRequestParts {
  // Prefer the Host header. Behind a proxy, the URL may contain this server's own hostname instead of the one that the
  // engine called.
  return { method, authority: headers.get("host") ?? new URL(url).host, path };
}
