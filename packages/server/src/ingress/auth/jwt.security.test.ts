/** Tests forged, tampered, borrowed and expired tokens. A token must never determine how it is verified. */

import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { beforeEach, describe, it } from "node:test";

import {
  AUDIENCE,
  hmacWith,
  ISSUER,
  keySetDocument,
  pairOf,
  publicJwk,
  signatureBy,
  tokenOf,
  type TokenParts,
} from "../testing/jwt-issuer.ts";
import { JwksCache } from "./jwks-cache.ts";
import { JwtVerifier } from "./jwt-verifier.ts";
import { jwtAlgorithms, type JwtRules } from "./jwt.ts";

const START = Date.parse("2030-01-01T00:00:00Z");
const rules: JwtRules = {
  issuer: ISSUER,
  audiences: [AUDIENCE, "other-name"],
  algorithms: jwtAlgorithms,
  clockSkewMs: 60_000,
};

let now: number;
let elapsed: number;
let fetches: number;
let fetchKeys: () => Promise<unknown>;
let warnings: string[];
let reasons: string[];

/** Call this in each suite. Hooks outside of a suite would apply to the tests of every file. */
function freshForEachTest(): void {
  beforeEach(() => {
    now = START;
    elapsed = 0;
    fetches = 0;
    warnings = [];
    reasons = [];
    fetchKeys = () => Promise.resolve(keySetDocument());
  });
}

/** Advances both clocks. */
function pass(ms: number): void {
  now += ms;
  elapsed += ms;
}

function verifier(input: Partial<JwtRules> = {}): JwtVerifier {
  const keys = new JwksCache({
    fetchKeys: () => {
      fetches += 1;
      return fetchKeys();
    },
    elapsed: () => elapsed,
    onWarning: (message) => warnings.push(message),
  });
  return new JwtVerifier(
    { ...rules, ...input },
    keys,
    () => now,
    (reason) => reasons.push(reason),
  );
}

describe("a token that the issuer signed", () => {
  freshForEachTest();
  for (const algorithm of jwtAlgorithms) {
    it(`with ${algorithm} is valid, and any changed bit invalidates it`, async () => {
      const own = verifier();
      const token = tokenOf(algorithm, now);
      assert.equal(await own.verify(token), "ada");
      const [head = "", body = "", tail = ""] = token.split(".");
      const signature = Buffer.from(tail, "base64url");
      // Flip each bit of a few bytes across the signature, and then change the signed content.
      for (const at of [0, 1, signature.length >> 1, signature.length - 1]) {
        for (let bit = 0; bit < 8; bit++) {
          const changed = Buffer.from(signature);
          changed[at] = (changed[at] ?? 0) ^ (1 << bit);
          const forged = `${head}.${body}.${changed.toString("base64url")}`;
          assert.equal(await own.verify(forged), undefined, `byte ${at} bit ${bit}`);
        }
      }
      const other = Buffer.from(body, "base64url").toString().replace('"ada"', '"eve"');
      assert.equal(
        await own.verify(`${head}.${Buffer.from(other).toString("base64url")}.${tail}`),
        undefined,
      );
    });
  }

  it("has one encoding: padding, other alphabets, unused bits and extra parts are rejected", async () => {
    const own = verifier();
    const token = tokenOf("ES256", now);
    const [head = "", body = "", tail = ""] = token.split(".");
    const spare = tail.slice(0, -1) + String.fromCharCode((tail.codePointAt(tail.length - 1) ?? 0) + 1);
    const twisted = [
      `${token}=`,
      `${token}.`,
      `.${token}`,
      `${token}.${tail}`,
      `${head}.${body}`,
      `${head}.${body}.`,
      `${head}..${tail}`,
      `${head}.${body}.${spare}`,
      ` ${token}`,
      token.replaceAll("-", "+").replaceAll("_", "/").replace(".", "..").replace("..", "."),
      `${head}\n.${body}.${tail}`,
    ].filter((each) => each !== token);
    for (const each of twisted) assert.equal(await own.verify(each), undefined, each);
  });
});

describe("a forged token", () => {
  freshForEachTest();
  const pem = pairOf("RS256").publicKey.export({ type: "spki", format: "pem" }).toString();
  const der = pairOf("RS256").publicKey.export({ type: "spki", format: "der" });
  const mine = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  const myJwk = { ...mine.publicKey.export({ format: "jwk" }), kid: "mine" };
  const bySelf = signatureBy("RS256", mine.privateKey);
  const none = (): Uint8Array => new Uint8Array(0);
  const forgeries: ReadonlyArray<readonly [what: string, parts: TokenParts]> = [
    ["without a signature", { header: { alg: "none" }, signature: none }],
    ["without a signature, in other letters", { header: { alg: "nOnE" }, signature: none }],
    ["without a signature, with one", { header: { alg: "none" } }],
    ["without an algorithm", { header: { alg: undefined } }],
    ["with a list of algorithms", { header: { alg: ["RS256", "none"] } }],
    ["with HMAC by the public key as PEM", { header: { alg: "HS256" }, signature: hmacWith(pem) }],
    ["with HMAC by the public key as DER", { header: { alg: "HS256" }, signature: hmacWith(der) }],
    ["with HMAC by nothing", { header: { alg: "HS256" }, signature: hmacWith("") }],
    ["with HMAC that says RS256", { signature: hmacWith(pem) }],
    ["with another algorithm than its key's", { header: { alg: "ES256" } }],
    ["with a weaker algorithm of the same key", { header: { alg: "RS1" } }],
    ["with PSS in its header only", { header: { alg: "PS256" } }],
    ["with a key in its header", { header: { jwk: myJwk, kid: "mine" }, signature: bySelf }],
    ["with a key in its header and no id", { header: { jwk: myJwk, kid: undefined }, signature: bySelf }],
    ["with an address of keys", { header: { jku: "https://evil.test/keys" }, signature: bySelf }],
    ["with an address of certificates", { header: { x5u: "https://evil.test/c" }, signature: bySelf }],
    ["with a certificate", { header: { x5c: ["MIIB"] }, signature: bySelf }],
    ["with a path as key id", { header: { kid: "../../../../dev/null" }, signature: hmacWith("") }],
    ["with SQL as key id", { header: { kid: "x' UNION SELECT 'k" }, signature: bySelf }],
    ["with a property's name as key id", { header: { kid: "__proto__" }, signature: bySelf }],
    ["with a key id that is not a string", { header: { kid: { toString: 1 } } }],
    ["with an oversized key id", { header: { kid: "k".repeat(4_000) } }],
    ["with another key's id", { header: { kid: "key-ES256" } }],
    ["with an extension that must be understood", { header: { crit: ["exp"] } }],
    ["with unencoded payload", { header: { b64: false } }],
    ["with a token inside", { header: { cty: "JWT" } }],
    ["that is an encrypted one", { header: { typ: "JWE" } }],
    ["that is an id token's logout", { header: { typ: "logout+jwt" } }],
    ["by another key", { signature: bySelf }],
    ["with an empty signature of the right length", { signature: () => new Uint8Array(256) }],
  ];
  for (const [what, parts] of forgeries) {
    it(`${what} is rejected`, async () => {
      assert.equal(await verifier().verify(tokenOf("RS256", now, parts)), undefined);
    });
  }

  it("with an all-zero or DER-encoded ECDSA signature is rejected", async () => {
    const zeros = tokenOf("ES256", now, { signature: () => new Uint8Array(64) });
    assert.equal(await verifier().verify(zeros), undefined);
    const der70 = tokenOf("ES256", now, { signature: () => new Uint8Array(70).fill(0x30) });
    assert.equal(await verifier().verify(der70), undefined);
  });

  it("that is malformed is rejected without fetching keys", async () => {
    const garbage = [
      "",
      ".",
      "..",
      "...",
      "a.b.c",
      "e30.e30.e30",
      "bnVsbA.bnVsbA.AA",
      "W10.W10.AA",
      "x".repeat(100_000),
    ];
    garbage.push(tokenOf("RS256", now, { claims: { padding: "x".repeat(40_000) } }));
    const deep = Buffer.from('{"a":'.repeat(1_500) + "1" + "}".repeat(1_500)).toString("base64url");
    garbage.push(`${deep}.${deep}.AA`);
    for (const token of garbage) assert.equal(await verifier().verify(token), undefined, token.slice(0, 50));
    assert.equal(fetches, 0);
  });

  it("with an unknown key ID triggers a key refresh, but at a limited rate", async () => {
    const own = verifier();
    assert.equal(await own.verify(tokenOf("RS256", now)), "ada");
    pass(31_000);
    const forged = (n: number): string =>
      tokenOf("RS256", now, { header: { kid: `k${n}` }, signature: bySelf });
    await Promise.all(Array.from({ length: 50 }, (_, n) => own.verify(forged(n))));
    for (let n = 0; n < 50; n++) assert.equal(await own.verify(forged(n)), undefined);
    assert.equal(fetches, 2);
  });
});

describe("a token with a valid signature", () => {
  freshForEachTest();
  const second = START / 1_000;
  const rows: ReadonlyArray<
    readonly [what: string, claims: Record<string, unknown>, expected: string | undefined]
  > = [
    ["for one of several audiences", { aud: ["elsewhere", AUDIENCE] }, "ada"],
    ["for our other name", { aud: "other-name" }, "ada"],
    ["expired within the allowed clock skew", { exp: second - 59 }, "ada"],
    ["not yet valid within the allowed clock skew", { nbf: second + 59 }, "ada"],
    ["expired", { exp: second - 61 }, undefined],
    ["not yet valid", { nbf: second + 61 }, undefined],
    ["issued in the future", { iat: second + 61 }, undefined],
    ["without an expiry", { exp: undefined }, undefined],
    ["with a string expiry", { exp: String(second + 300) }, undefined],
    ["with a null expiry", { exp: null }, undefined],
    ["with a negative expiry", { exp: -1 }, undefined],
    ["with a string nbf claim", { nbf: "0" }, undefined],
    ["of another issuer", { iss: "https://evil.test/" }, undefined],
    ["of an issuer that begins like ours", { iss: `${ISSUER}x` }, undefined],
    ["of several issuers", { iss: [ISSUER] }, undefined],
    ["of no issuer", { iss: undefined }, undefined],
    ["for another audience", { aud: "elsewhere" }, undefined],
    ["without an audience", { aud: undefined }, undefined],
    ["for an empty list", { aud: [] }, undefined],
    ["for a list in a list", { aud: [[AUDIENCE]] }, undefined],
    ["without a subject", { sub: undefined }, undefined],
    ["with an empty subject", { sub: "" }, undefined],
    ["with a numeric subject", { sub: 7 }, undefined],
    ["whose subject has a space", { sub: "samlp|acme|Ada Lovelace" }, "samlp|acme|Ada Lovelace"],
    ["whose subject has an accent", { sub: "zoë@example.com" }, "zoë@example.com"],
    ["with a non-Latin subject", { sub: "अदा 李 🦊" }, "अदा 李 🦊"],
    ["whose subject has a lone surrogate", { sub: "ada\ud83e" }, undefined],
    ["whose subject has a trailing space", { sub: "ada " }, undefined],
    ["whose subject has a line break", { sub: "ada\r\nx-admin: 1" }, undefined],
    ["whose subject has a Unicode line separator", { sub: "ada\u2028x" }, undefined],
    ["with an oversized subject", { sub: "a".repeat(300) }, undefined],
  ];
  for (const [what, claims, expected] of rows) {
    it(`${what} is ${expected === undefined ? "rejected" : "valid"}`, async () => {
      assert.equal(await verifier().verify(tokenOf("EdDSA", now, { claims })), expected);
    });
  }

  it("that uses a disabled algorithm is rejected", async () => {
    const own = verifier({ algorithms: ["ES256"] });
    assert.equal(await own.verify(tokenOf("RS256", now)), undefined);
    assert.equal(await own.verify(tokenOf("ES256", now)), "ada");
  });

  it("is cached for a minute, but not past its expiry", async () => {
    const own = verifier();
    const token = tokenOf("RS256", now, { claims: { exp: second - 30 } });
    assert.equal(own.known(token), undefined);
    assert.equal(await own.verify(token), "ada");
    assert.equal(own.known(token), "ada");
    now += 31_000;
    assert.equal(own.known(token), undefined);
    assert.equal(await own.verify(token), undefined);
  });
});

describe("verification", () => {
  freshForEachTest();
  it("completes in order of arrival for concurrent requests with one token", async (t) => {
    const own = verifier();
    assert.equal(await own.verify(tokenOf("EdDSA", now)), "ada");
    const checks = t.mock.method(crypto.subtle, "verify");
    const token = tokenOf("ES512", now);
    const arrived = Array.from({ length: 50 }, (_, n) => n);
    const completed: number[] = [];
    await Promise.all(arrived.map((n) => own.verify(token).then(() => completed.push(n))));
    assert.deepEqual(completed, arrived);
    assert.equal(checks.mock.callCount(), 1);
  });

  it("rejects invalid claims without keys, so that they get 401 while the issuer is down", async () => {
    fetchKeys = () => Promise.reject(new Error("down"));
    for (const claims of [{ exp: 1 }, { iss: "other" }, { aud: "other" }])
      assert.equal(await verifier().verify(tokenOf("ES256", now, { claims })), undefined);
    assert.equal(fetches, 0);
  });

  it("compares times in milliseconds", async () => {
    now += 700;
    const own = verifier({ clockSkewMs: 0 });
    const at = (ms: number): number => (now + ms) / 1_000;
    assert.equal(await own.verify(tokenOf("EdDSA", now, { claims: { nbf: at(-100) } })), "ada");
    assert.equal(await own.verify(tokenOf("EdDSA", now, { claims: { nbf: at(100) } })), undefined);
    assert.equal(await own.verify(tokenOf("EdDSA", now, { claims: { exp: at(-100) } })), undefined);
  });

  it("uses a public key that is published for both signing and verifying", async () => {
    fetchKeys = () => Promise.resolve({ keys: [publicJwk("RS256", { key_ops: ["sign", "verify"] })] });
    assert.equal(await verifier().verify(tokenOf("RS256", now)), "ada");
  });
});

describe("the reason for a rejection", () => {
  freshForEachTest();
  const second = START / 1_000;
  const rows: ReadonlyArray<readonly [parts: TokenParts, reason: RegExp]> = [
    [{ header: { alg: "HS256" } }, /^the alg header is not supported$/],
    [{ header: { alg: "ES256" } }, /ES256 is not listed in ingress\.jwt\.algorithms/],
    [{ header: { typ: "canary" } }, /typ/],
    [{ claims: { iss: "canary" } }, /iss claim does not match ingress\.jwt\.issuer/],
    [{ claims: { aud: "canary" } }, /aud claim is not listed in ingress\.jwt\.audiences/],
    [{ claims: { sub: "canary\n" } }, /sub/],
    [{ claims: { exp: second - 61 } }, /token has expired/],
    [{ claims: { nbf: second + 61 } }, /nbf claim .* in the future.*clockSkew/],
    [{ signature: () => new Uint8Array(256) }, /signature does not match any key/],
  ];
  it("is reported without quoting the token", async () => {
    const own = verifier({ algorithms: ["RS256"] });
    for (const [parts, reason] of rows) {
      reasons.length = 0;
      assert.equal(await own.verify(tokenOf("RS256", now, parts)), undefined);
      assert.match(reasons.join("\n"), reason);
      assert.doesNotMatch(reasons.join("\n"), /canary|ada/);
    }
    assert.equal(await own.verify("canary.canary.canary"), undefined);
    assert.deepEqual(reasons.slice(1), ["the token is not a signed JWT"]);
  });
});

describe("the issuer's keys", () => {
  freshForEachTest();
  it("match a token without a key ID, even if there are several for its algorithm", async () => {
    const token = tokenOf("RS256", now, { header: { kid: undefined } });
    const twin = generateKeyPairSync("rsa", { modulusLength: 2_048 }).publicKey.export({ format: "jwk" });
    for (const keys of [[publicJwk("RS256")], [twin, publicJwk("RS256")], [publicJwk("RS256"), twin]]) {
      fetchKeys = () => Promise.resolve({ keys });
      assert.equal(await verifier().verify(token), "ada");
    }
    fetchKeys = () => Promise.resolve({ keys: [twin, twin] });
    assert.equal(await verifier().verify(token), undefined);
  });

  it("may omit kid, alg and use", async () => {
    for (const algorithm of jwtAlgorithms) {
      fetchKeys = () => Promise.resolve({ keys: [publicJwk(algorithm, { kid: undefined })] });
      assert.equal(await verifier().verify(tokenOf(algorithm, now)), "ada", algorithm);
    }
  });

  it("support EdDSA under both of its names", async () => {
    for (const [published, used] of [
      ["EdDSA", "Ed25519"],
      ["Ed25519", "EdDSA"],
      ["Ed25519", "Ed25519"],
    ]) {
      fetchKeys = () => Promise.resolve({ keys: [publicJwk("EdDSA", { alg: published })] });
      assert.equal(await verifier().verify(tokenOf("EdDSA", now, { header: { alg: used } })), "ada");
    }
  });

  it("are fetched again after a rotation, whether tokens use a new key ID, the same one, or none", async () => {
    for (const kid of ["key-RS256", "new", undefined]) {
      const own = verifier();
      fetchKeys = () => Promise.resolve(keySetDocument());
      assert.equal(await own.verify(tokenOf("RS256", now)), "ada");
      const next = generateKeyPairSync("rsa", { modulusLength: 2_048 });
      fetchKeys = () => Promise.resolve({ keys: [{ ...next.publicKey.export({ format: "jwk" }), kid }] });
      pass(31_000);
      const token = tokenOf("RS256", now, {
        header: { kid },
        signature: signatureBy("RS256", next.privateKey),
      });
      assert.equal(await own.verify(token), "ada", kid);
    }
  });

  const useless: ReadonlyArray<readonly [what: string, keys: readonly unknown[]]> = [
    ["for encryption", [publicJwk("RS256", { use: "enc" })]],
    ["for another algorithm", [publicJwk("RS256", { alg: "RSA-OAEP-256" })]],
    ["for the algorithm of another kind of key", [publicJwk("RS256", { alg: "ES256" })]],
    ["for other operations", [publicJwk("RS256", { key_ops: ["encrypt"] })]],
    [
      "with their private half",
      [{ ...pairOf("RS256").privateKey.export({ format: "jwk" }), kid: "key-RS256" }],
    ],
    [
      "of 1024 bits",
      [
        {
          ...generateKeyPairSync("rsa", { modulusLength: 1_024 }).publicKey.export({ format: "jwk" }),
          kid: "key-RS256",
        },
      ],
    ],
    ["that are secrets", [{ kty: "oct", k: "AAAA", kid: "key-RS256", alg: "HS256" }]],
    ["that cannot be read", [{ kty: "RSA", n: "!", e: 3, kid: "key-RS256" }, null, 7, "x"]],
  ];
  for (const [what, keys] of useless) {
    it(`${what} are unusable`, async () => {
      fetchKeys = () => Promise.resolve({ keys });
      await assert.rejects(verifier().verify(tokenOf("RS256", now)), { code: "authentication-unavailable" });
      assert.equal(warnings.length, 1);
    });
  }

  it("are used for up to a day while they cannot be refreshed", async () => {
    const own = verifier();
    assert.equal(await own.verify(tokenOf("ES256", now)), "ada");
    fetchKeys = () => Promise.reject(new Error("down"));
    pass(3_600_000);
    assert.equal(await own.verify(tokenOf("ES256", now)), "ada");
    pass(24 * 3_600_000);
    await assert.rejects(own.verify(tokenOf("ES256", now)), { code: "authentication-unavailable" });
    fetchKeys = () => Promise.resolve(keySetDocument());
    pass(31_000);
    assert.equal(await own.verify(tokenOf("ES256", now)), "ada");
  });

  it("are trusted for at most ten minutes after they are withdrawn", async () => {
    const own = verifier();
    const token = (): string => tokenOf("ES256", now);
    assert.equal(await own.verify(token()), "ada");
    fetchKeys = () => Promise.resolve({ keys: [publicJwk("EdDSA")] });
    pass(11 * 60_000);
    assert.equal(await own.verify(token()), undefined);
    assert.equal(await own.verify(tokenOf("EdDSA", now)), "ada");
  });

  it("keep aging even if the wall clock is set back", async () => {
    const own = verifier();
    assert.equal(await own.verify(tokenOf("ES256", now)), "ada");
    fetchKeys = () => Promise.resolve({ keys: [publicJwk("EdDSA")] });
    now -= 3_600_000;
    elapsed += 11 * 60_000;
    assert.equal(await own.verify(tokenOf("ES256", now)), undefined);
    assert.equal(fetches, 2);
  });
});
