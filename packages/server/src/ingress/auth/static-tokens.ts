/**
 * Verifies static tokens. The configuration lists only their digests, so that the configuration file does not reveal the
 * tokens.
 */

import { hash, timingSafeEqual } from "node:crypto";

import { HoldfastError } from "@holdfast/protocol";

import { isPrincipal, type TokenVerifier } from "./principal.ts";

const DIGEST = /^[0-9a-f]{64}$/i;
const KEY = "ingress.tokens";

/** A parsed token line. `name` is the part of the line before the digest. */
export type StaticToken = { readonly name: string; readonly digest: Uint8Array };

export class StaticTokens implements TokenVerifier {
  readonly #tokens: readonly StaticToken[];
  readonly #onRejected: (reason: string) => void;

  /** Each line has the form "principal=sha256 in hex". Throws `config-invalid`, without including a digest in the message. */
  constructor(lines: readonly string[], onRejected: (reason: string) => void) {
    if (lines.length === 0) {
      throw new HoldfastError("config-invalid", {
        key: KEY,
        reason: "at least one token is required when ingress.auth is token",
      });
    }
    this.#tokens = lines.map((line) => parseStaticToken(line, KEY, "NAME=SHA256"));
    this.#onRejected = onRejected;
  }

  known(token: string): string | undefined {
    return findToken(this.#tokens, token)?.name;
  }

  /** Always returns false, because `known` already recognizes every valid static token. */
  wasValid(): boolean {
    return false;
  }

  verify(): Promise<undefined> {
    this.#onRejected("the token is not listed in ingress.tokens");
    return Promise.resolve(undefined);
  }
}

/**
 * Finds the matching token. It compares against every digest in constant time, so that timing reveals neither which digest
 * matched nor how many bytes matched.
 */
export function findToken<Token extends StaticToken>(
  tokens: readonly Token[],
  input: string,
): Token | undefined {
  const digest = hash("sha256", input, "buffer");
  let found: Token | undefined;
  for (const each of tokens) if (timingSafeEqual(each.digest, digest)) found = each;
  return found;
}

/**
 * Parses one token line. Throws `config-invalid`, without including the digest in the message. `form` describes the expected
 * syntax, for the error.
 */
export function parseStaticToken(line: string, key: string, form: string): StaticToken {
  const at = line.lastIndexOf("=");
  const name = line.slice(0, at);
  const digest = line.slice(at + 1);
  if (at > 0 && isPrincipal(name) && DIGEST.test(digest)) return { name, digest: Buffer.from(digest, "hex") };
  const formatted = at > 0 ? `the entry for "${name.slice(0, 100)}"` : "an entry";
  const reason = `${formatted} does not have the form ${form}, where SHA256 is the token's digest as 64 hex digits`;
  throw new HoldfastError("config-invalid", { key, reason });
}
