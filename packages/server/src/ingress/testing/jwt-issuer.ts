/** A token issuer for tests. It provides keys of each kind, their public key set, and valid and forged tokens. */

import { constants, createHmac, generateKeyPairSync, sign, type KeyObject } from "node:crypto";

import { jwtAlgorithms, type JwtAlgorithm } from "../auth/jwt.ts";

export type TokenParts = {
  readonly header?: Readonly<Record<string, unknown>>;
  readonly claims?: Readonly<Record<string, unknown>>;
  /** Computes the signature, instead of signing with the key that the header names. */
  readonly signature?: (signed: Buffer) => Uint8Array;
};

type Pair = { readonly publicKey: KeyObject; readonly privateKey: KeyObject };

export const ISSUER = "https://issuer.test/";
export const AUDIENCE = "holdfast";

const rsaPair = (): Pair => generateKeyPairSync("rsa", { modulusLength: 2_048 });
// RSA keys are slow to generate, so all hash sizes share one pair.
const [pkcs1, pss] = [rsaPair(), rsaPair()];
const pairs: Readonly<Record<JwtAlgorithm, Pair>> = {
  RS256: pkcs1,
  RS384: pkcs1,
  RS512: pkcs1,
  PS256: pss,
  PS384: pss,
  PS512: pss,
  ES256: generateKeyPairSync("ec", { namedCurve: "P-256" }),
  ES384: generateKeyPairSync("ec", { namedCurve: "P-384" }),
  ES512: generateKeyPairSync("ec", { namedCurve: "P-521" }),
  EdDSA: generateKeyPairSync("ed25519"),
};

export function pairOf(algorithm: JwtAlgorithm): Pair {
  return pairs[algorithm];
}

export function publicJwk(algorithm: JwtAlgorithm, more: Readonly<Record<string, unknown>> = {}): object {
  return { ...pairs[algorithm].publicKey.export({ format: "jwk" }), kid: `key-${algorithm}`, ...more };
}

export function keySetDocument(): { keys: object[] } {
  return { keys: jwtAlgorithms.map((algorithm) => publicJwk(algorithm, { use: "sig" })) };
}

/** Creates a token for "ada" that is valid for five minutes. `parts` overrides the defaults. Undefined claims are omitted. */
export function tokenOf(algorithm: JwtAlgorithm, nowMs: number, parts: TokenParts = {}): string {
  const now = Math.floor(nowMs / 1_000);
  const header = { alg: algorithm, typ: "JWT", kid: `key-${algorithm}`, ...parts.header };
  const claims = { iss: ISSUER, aud: AUDIENCE, sub: "ada", iat: now, exp: now + 300, ...parts.claims };
  const signed = Buffer.from(`${encode(header)}.${encode(claims)}`);
  const signature = (parts.signature ?? signatureBy(algorithm))(signed);
  return `${signed.toString()}.${Buffer.from(signature).toString("base64url")}`;
}

export function signatureBy(algorithm: JwtAlgorithm, key = pairs[algorithm].privateKey) {
  const { RSA_PKCS1_PSS_PADDING: padding, RSA_PSS_SALTLEN_DIGEST: saltLength } = constants;
  const options = algorithm.startsWith("PS")
    ? { padding, saltLength }
    : { dsaEncoding: "ieee-p1363" as const };
  const digest = algorithm === "EdDSA" ? null : `sha${algorithm.slice(2)}`;
  return (signed: Buffer): Uint8Array => sign(digest, signed, { key, ...options });
}

/**
 * Signs with HMAC, using a public value as the secret. This is an attack on verifiers that let the token choose the
 * algorithm.
 */
export function hmacWith(secret: string | Uint8Array) {
  return (signed: Buffer): Uint8Array => createHmac("sha256", secret).update(signed).digest();
}

function encode(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}
