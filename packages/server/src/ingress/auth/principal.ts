/** Principals (caller names), and the interface for verifying their tokens. */

/**
 * A principal must not contain control characters, line breaks or unpaired surrogates, because it is sent as a header and
 * displayed. It must not start or end with whitespace, because a program that forwards the header would strip it, and two
 * callers could end up with the same name.
 */
const PRINCIPAL = /^(?!\s)[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}]{1,255}(?<!\s)$/u;

export function isPrincipal(value: unknown): value is string {
  return typeof value === "string" && PRINCIPAL.test(value);
}

/** Identifies callers by their tokens. `verify` may check a signature, but `known` never does. */
export interface TokenVerifier {
  /** Returns the principal of a token that needs no verification, or was verified recently. */
  known(token: string): string | undefined;
  /**
   * Returns true if a token was valid at its last verification and has not expired since. Such a token is unlikely to be
   * part of an attack.
   */
  wasValid(token: string): boolean;
  /** Returns the principal, or undefined for an invalid token. Rejects if the token cannot be verified at present. */
  verify(token: string): Promise<string | undefined>;
}
