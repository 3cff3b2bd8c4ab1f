/**
 * Verifies an issuer's tokens. A verified token is cached and accepted for a minute without another check, because verifying
 * a signature costs more than a whole call. The cache entry is kept after that minute, so that the token is not throttled
 * when other callers at the same address send invalid tokens.
 */

import { hash } from "node:crypto";

import type { JwksCache } from "./jwks-cache.ts";
import { isJwtValid, precheckJwt, TokenRefused, type JwtRules, type UnverifiedJwt } from "./jwt.ts";
import type { TokenVerifier } from "./principal.ts";

/**
 * How long a verified token is accepted without another verification, in ms. During this time, a token signed by a withdrawn
 * key can still be accepted.
 */
const TRUSTED_MS = 60_000;
const CACHED_MAX = 10_000;

/** All times are wall-clock times, in ms. */
type CachedToken = {
  readonly principal: string;
  /** The time until which the token needs no verification. */
  readonly trustedUntil: number;
  readonly expiresAt: number;
};

export class JwtVerifier implements TokenVerifier {
  readonly #rules: JwtRules;
  readonly #keys: JwksCache;
  readonly #now: () => number;
  readonly #onRejected: (reason: string) => void;
  /** The valid tokens by digest, least recently verified first. */
  readonly #cache = new Map<string, CachedToken>();
  /** The signature checks in flight, by token digest. */
  readonly #checks = new Map<string, Promise<boolean>>();

  constructor(rules: JwtRules, keys: JwksCache, now: () => number, onRejected: (reason: string) => void) {
    this.#rules = rules;
    this.#keys = keys;
    this.#now = now;
    this.#onRejected = onRejected;
  }

  known(token: string): string | undefined {
    const seen = this.#cache.get(digestOf(token));
    return seen !== undefined && seen.trustedUntil > this.#now() ? seen.principal : undefined;
  }

  wasValid(token: string): boolean {
    const seen = this.#cache.get(digestOf(token));
    return seen !== undefined && seen.expiresAt > this.#now();
  }

  async verify(token: string): Promise<string | undefined> {
    const digest = digestOf(token);
    const seen = await this.#verify(token, digest).catch((error: unknown) => {
      if (!(error instanceof TokenRefused)) throw error;
      this.#onRejected(error.message);
      return undefined;
    });
    // Delete the entry before adding it again, so that it moves to the end.
    this.#cache.delete(digest);
    if (seen !== undefined) this.#cacheToken(digest, seen);
    return seen?.principal;
  }

  async #verify(token: string, digest: string): Promise<CachedToken> {
    const now = this.#now();
    const jwt = precheckJwt(token, this.#rules, now);
    if (!(await this.#checkSignature(token, digest, jwt, now)))
      throw new TokenRefused(
        "the signature does not match any key at ingress.jwt.jwksUrl with the token's alg and kid",
      );
    const expiresAt = jwt.expiresAt + this.#rules.clockSkewMs;
    const trustedUntil = Math.min(expiresAt, this.#now() + TRUSTED_MS);
    return { principal: jwt.principal, trustedUntil, expiresAt };
  }

  /**
   * Checks a token's signature. Concurrent requests with the same token share one check, so they continue in arrival order.
   * Separate checks could finish in the thread pool in any order.
   */
  #checkSignature(token: string, digest: string, jwt: UnverifiedJwt, now: number): Promise<boolean> {
    let check = this.#checks.get(digest);
    if (check === undefined) {
      check = this.#keys
        .hasOne(jwt, (key) => isJwtValid(token, key, this.#rules, now))
        .finally(() => this.#checks.delete(digest));
      this.#checks.set(digest, check);
    }
    return check;
  }

  #cacheToken(digest: string, seen: CachedToken): void {
    this.#cache.set(digest, seen);
    if (this.#cache.size <= CACHED_MAX) return;
    const [oldest] = this.#cache.keys();
    if (oldest !== undefined) this.#cache.delete(oldest);
  }
}

function digestOf(token: string): string {
  return hash("sha256", token, "base64");
}

// Logs the reasons for rejecting tokens. Callers are never told these reasons. Each reason is logged at most once per
// period, however many tokens are invalid.

const LOG_PERIOD_MS = 60_000;

/** `elapsed` is a monotonic clock, in ms. The reasons come from a short list, and never quote the token. */
export function createTokenRejectionLog(
  elapsed: () => number,
  onWarning: (message: string) => void,
): (reason: string) => void {
  const reportedAt = new Map<string, number>();
  return (reason) => {
    const now = elapsed();
    if (now - (reportedAt.get(reason) ?? Number.NEGATIVE_INFINITY) < LOG_PERIOD_MS) return;
    reportedAt.set(reason, now);
    onWarning(`rejected a caller's token with 401: ${reason}`);
  };
}
