/**
 * The public keys of an issuer, from the configured URL. A token may name its key by id. If no key fits a signature, the set is
 * fetched again, but not more often than the interval allows, whatever callers send.
 */

import { createPublicKey, type JsonWebKey, type KeyObject } from "node:crypto";

import { HoldfastError, reasonOf } from "@holdfast/protocol";

import { jwtAlgorithm, keyKindOf, type Jwt, type JwtAlgorithm, type KeyKind } from "./jwt.ts";

/** Fetches and parses the document at the configured URL. Rejects if that fails. */
export type FetchKeys = () => Promise<unknown>;

export type KeySetOptions = {
  readonly fetchKeys: FetchKeys;
  /** Steady clock, ms. With a wall clock that is set back, keys would be used for too long. */
  readonly elapsed: () => number;
  readonly onWarning: (message: string) => void;
};

type Key = {
  readonly id: string | undefined;
  readonly kind: KeyKind;
  /** The only algorithm that the key is for. Undefined: all that fit its kind. */
  readonly algorithm: JwtAlgorithm | undefined;
  readonly key: KeyObject;
};

/** Age from which keys are fetched again, ms. Older ones are used only if that fails. */
const FRESH_MS = 10 * 60_000;
/** Age from which keys are not used any more, ms: the issuer may have withdrawn them. */
const USABLE_MS = 24 * 60 * 60_000;
const REFRESH_INTERVAL_MS = 30_000;
const KEYS_MAX = 100;
/** Most keys that are tried for one token. */
const TRIED_MAX = 10;
const RSA_BITS_MIN = 2_048;

export class KeySet {
  readonly #options: KeySetOptions;
  #keys: readonly Key[] = [];
  #fetchedAt = Number.NEGATIVE_INFINITY;
  #triedAt = Number.NEGATIVE_INFINITY;
  #refreshing: Promise<void> | undefined;

  constructor(options: KeySetOptions) {
    this.#options = options;
  }

  /** True if `isRight` accepts one of the keys that fit the token. Rejects if there are no keys at all. */
  async hasOne(jwt: Jwt, isRight: (key: KeyObject) => boolean): Promise<boolean> {
    const tried = this.#age() <= FRESH_MS ? this.#keys : undefined;
    if (tried !== undefined && this.#lookUp(jwt).some(isRight)) return true;
    // Wait for fresh keys even if there are old ones: they may have been withdrawn long ago.
    await this.#refresh();
    if (this.#age() > USABLE_MS) this.#keys = [];
    if (this.#keys.length === 0) throw new HoldfastError("authentication-unavailable");
    return this.#keys !== tried && this.#lookUp(jwt).some(isRight);
  }

  #age(): number {
    return this.#options.elapsed() - this.#fetchedAt;
  }

  /** Returns the keys with the token's key id first, then keys without an id, which fit any token. */
  #lookUp({ algorithm, keyId }: Jwt): readonly KeyObject[] {
    const fitting = this.#keys.filter(
      (key) => key.kind === keyKindOf(algorithm) && (key.algorithm ?? algorithm) === algorithm,
    );
    const named = keyId === undefined ? fitting : fitting.filter(({ id }) => id === keyId);
    const unnamed = keyId === undefined ? [] : fitting.filter(({ id }) => id === undefined);
    return [...named, ...unnamed].slice(0, TRIED_MAX).map(({ key }) => key);
  }

  /** Fetches the keys. Never rejects. Concurrent callers share one request. */
  #refresh(): Promise<void> {
    if (this.#refreshing !== undefined) return this.#refreshing;
    if (this.#options.elapsed() - this.#triedAt < REFRESH_INTERVAL_MS) return Promise.resolve();
    this.#triedAt = this.#options.elapsed();
    this.#refreshing = this.#fetch().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  async #fetch(): Promise<void> {
    const { fetchKeys, elapsed, onWarning } = this.#options;
    try {
      this.#keys = keysIn(await fetchKeys());
      this.#fetchedAt = elapsed();
    } catch (error) {
      const reason = reasonOf(error);
      onWarning(`the keys at ingress.jwt.jwksUrl could not be read and will be tried again: ${reason}`);
    }
  }
}

/** Keys of a set (RFC 7517) that can verify a signature. Throws if there is none. */
function keysIn(document: unknown): readonly Key[] {
  const given = (document as { readonly keys?: unknown } | null)?.keys;
  if (!Array.isArray(given)) throw new Error("it is no set of keys");
  const keys = given.slice(0, KEYS_MAX).flatMap((jwk: unknown) => readKey(jwk) ?? []);
  if (keys.length === 0) throw new Error("it has no key for an algorithm that is supported");
  return keys;
}

function readKey(value: unknown): Key | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const jwk = value as JsonWebKey;
  const kind = kindOf(jwk);
  const isForSigning = jwk["use"] === undefined || jwk["use"] === "sig";
  const operations = jwk["key_ops"];
  const mayVerify = operations === undefined || (Array.isArray(operations) && operations.includes("verify"));
  // Skip a key with its private part: it is published, so anyone can sign with it.
  if (kind === undefined || !isForSigning || !mayVerify || jwk.d !== undefined) return undefined;
  const algorithm = jwtAlgorithm(jwk["alg"]);
  if (jwk["alg"] !== undefined && (algorithm === undefined || keyKindOf(algorithm) !== kind))
    return undefined;
  try {
    const key = createPublicKey({ key: jwk, format: "jwk" });
    const bits = key.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN;
    const id = typeof jwk["kid"] === "string" ? jwk["kid"] : undefined;
    return bits < RSA_BITS_MIN ? undefined : { id, kind, algorithm, key };
  } catch {
    // Skip an unreadable key and use the others.
    return undefined;
  }
}

/** Determines the kind of a key, so that a token cannot use it with an algorithm of another kind. */
function kindOf({ kty, crv }: JsonWebKey): KeyKind | undefined {
  if (kty === "RSA") return "RSA";
  if (kty === "EC" && (crv === "P-256" || crv === "P-384" || crv === "P-521")) return crv;
  return kty === "OKP" && crv === "Ed25519" ? crv : undefined;
}
