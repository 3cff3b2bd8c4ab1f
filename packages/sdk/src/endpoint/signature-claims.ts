/**
 * The non-cryptographic checks of a signed request, shared by the Node and Web Crypto verifiers. The format is described in
 * request-signature.ts in the protocol package.
 */
import {
  CLOCK_SKEW_MS_MAX,
  EMPTY_BODY_HASH,
  parsePublicKey,
  parseRequestSignature,
  SIGNATURE_LIFETIME_MS,
  SIGNATURE_PROBLEM_HEADER,
  signedRequestText,
  type SignatureClaims,
  type SignatureProblem,
  type SignedRequestParts,
} from "@holdfast/protocol";

/**
 * The maximum number of stored nonces. It exceeds the number of requests that one process can verify during a signature's
 * lifetime. Only trusted engines can add nonces.
 */
const NONCES_MAX = 1_000_000;

export interface IdentityOptions {
  /**
   * The public keys of the engines that may run handlers here, as printed by `holdfast version --server`. Requests that are
   * not signed with one of these keys are rejected, except for /health. Set two keys during a key rotation. By default no
   * signature is required, so anyone who can reach the URL can run any handler.
   */
  readonly identityKeys?: readonly string[];
  /**
   * Used with `identityKeys`: the "host:port" addresses at which engines call this endpoint. A request that was signed for
   * another endpoint is then rejected, even if its Host header was rewritten in transit. Default: the Host header of the
   * request.
   */
  readonly identityAuthorities?: readonly string[];
}

export interface EngineAuthRejection {
  readonly ok: false;
  readonly problem: SignatureProblem;
  readonly reason: string;
}

/** Claims that match the request. They must not be trusted until the signature of `text` has been verified. */
export interface UnverifiedEngineClaims {
  readonly ok: true;
  readonly claims: SignatureClaims;
  readonly text: string;
  readonly signature: Uint8Array;
}

export const INVALID_SIGNATURE_REJECTION: EngineAuthRejection = reject(
  "mismatch",
  "the signature is invalid: it belongs to another request, or the request was modified in transit",
);

export class SignatureClaimsValidator {
  readonly #keys: ReadonlySet<string>;
  readonly #authorities: ReadonlySet<string> | undefined;
  readonly #now: () => number;
  /** The nonces of accepted requests, with each request's expiry time. Oldest first. */
  readonly #seen = new Map<string, number>();

  /**
   * @param keys The engines' public keys, as printed by `holdfast version --server`. There are several during a key
   * rotation.
   * @param authorities The "host:port" addresses at which engines call this endpoint. Default: the Host header.
   */
  constructor(keys: readonly string[], authorities: readonly string[] | undefined, now: () => number) {
    this.#keys = new Set(keys);
    this.#authorities =
      authorities === undefined ? undefined : new Set(authorities.map((name) => name.toLowerCase()));
    this.#now = now;
  }

  /**
   * Checks everything except the signature, the timestamps and the nonce.
   *
   * @param hasBody True if the request may have a body.
   */
  read(
    request: SignedRequestParts,
    header: string | undefined,
    hasBody: boolean,
  ): UnverifiedEngineClaims | EngineAuthRejection {
    if (header === undefined) return reject("missing", "the request is not signed");
    const parsed = parseRequestSignature(header);
    if (parsed === undefined) return reject("modified", "the signature is not in the version 1 format");
    const { claims, signature } = parsed;
    if (!this.#keys.has(claims.key))
      return reject("key", `the request is signed with ${claims.key}, which is not in identityKeys`);
    if (!hasBody && claims.bodyHash !== EMPTY_BODY_HASH)
      return reject("modified", "the signature covers a body, but the request has none");
    if (this.#authorities?.has(request.authority.toLowerCase()) === false)
      return reject(
        "authority",
        `the request is addressed to ${JSON.stringify(request.authority)}, which is not in identityAuthorities`,
      );
    return { ok: true, claims, text: signedRequestText(request, claims), signature };
  }

  /** Checks the timestamps and the nonce of a request whose signature is valid. Returns undefined if the request is accepted. */
  accept(claims: SignatureClaims): EngineAuthRejection | undefined {
    const late = this.#timeProblem(claims);
    if (late !== undefined) return reject("time", late);
    return this.#isRepeated(claims)
      ? reject("replay", "the request is a replay of an earlier request")
      : undefined;
  }

  #timeProblem({ issuedAt, expiresAt }: SignatureClaims): string | undefined {
    const now = this.#now();
    if (expiresAt - issuedAt > SIGNATURE_LIFETIME_MS) return "the signature's lifetime exceeds the maximum";
    if (now >= expiresAt + CLOCK_SKEW_MS_MAX) return `the signature expired ${now - expiresAt} ms ago`;
    if (now < issuedAt - CLOCK_SKEW_MS_MAX)
      return `the signature is dated ${issuedAt - now} ms in the future: synchronize the clocks of both machines`;
    return undefined;
  }

  /**
   * Returns true if the nonce has been seen before, and otherwise stores it. This check runs last, so that only the nonces
   * of authentic requests are stored.
   */
  #isRepeated({ nonce, expiresAt }: SignatureClaims): boolean {
    const now = this.#now();
    for (const [old, until] of this.#seen) {
      if (until > now) break;
      this.#seen.delete(old);
    }
    // If the nonce cannot be stored, a replay would go undetected, so the request is rejected.
    if (this.#seen.has(nonce) || this.#seen.size >= NONCES_MAX) return true;
    this.#seen.set(nonce, expiresAt + CLOCK_SKEW_MS_MAX);
    return false;
  }
}

/** Returns the 32 bytes of a key in `identityKeys`. Throws if the string is not a public key. */
export function identityKeyBytes(text: string): Uint8Array<ArrayBuffer> {
  const bytes = parsePublicKey(text);
  if (bytes !== undefined) return new Uint8Array(bytes);
  throw new Error(
    `identityKeys contains ${JSON.stringify(text.slice(0, 80))}, which is not an engine's public key. ` +
      "A key starts with publickeyv1_. To print it, run `holdfast version --server`.",
  );
}

/** Returns the headers and the message of a 401 response. */
export function unauthorizedResponse({ problem, reason }: Omit<EngineAuthRejection, "ok">): {
  readonly headers: Readonly<Record<string, string>>;
  readonly message: string;
} {
  return {
    headers: { [SIGNATURE_PROBLEM_HEADER]: problem },
    message: `this endpoint accepts requests only from engines whose key is in identityKeys: ${reason}`,
  };
}

function reject(problem: SignatureProblem, reason: string): EngineAuthRejection {
  return { ok: false, problem, reason };
}
