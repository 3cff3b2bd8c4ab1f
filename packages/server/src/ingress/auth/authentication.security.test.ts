/** Tests ingress authentication end to end, from the request header to the handler. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createServer, type ServerResponse } from "node:http";
import { afterEach, beforeEach, describe, it } from "node:test";

import { systemClock } from "../../base/clock.ts";
import { listen, type Listener } from "../../base/http/testing/loopback.ts";
import { parseResponses, exchangeRaw } from "../../base/http/testing/raw-http.ts";
import { createAuthentication } from "../../hosts/standalone/authentication-settings.ts";
import { loadConfig } from "../../hosts/standalone/config.ts";
import {
  assertProblem,
  IngressHarness,
  settings as harnessSettings,
  type HarnessResponse,
} from "../testing/ingress-harness.ts";
import { AUDIENCE, ISSUER, keySetDocument, publicJwk, tokenOf } from "../testing/jwt-issuer.ts";

const TOKENS = { ada: "ada-secret-0123456789", bob: "bob-secret-0123456789" };

let harness: IngressHarness;
let warnings: string[];

async function startWith(input: Record<string, unknown>): Promise<IngressHarness> {
  const { values } = loadConfig({ arguments: input });
  warnings = [];
  return IngressHarness.start((engine) => ({
    authenticate: createAuthentication(
      values,
      { now: () => engine.now(), elapsed: () => engine.now() },
      (message) => warnings.push(message),
    ),
  }));
}

function startWithTokens(input: Record<string, unknown> = {}): Promise<IngressHarness> {
  const tokens = Object.entries(TOKENS).map(([name, token]) => `${name}=${sha256(token)}`);
  return startWith({ "ingress.auth": "token", "ingress.tokens": tokens, ...input });
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function as(token: string | undefined): { headers: Record<string, string> } {
  return { headers: token === undefined ? {} : { authorization: `Bearer ${token}` } };
}

async function echo(token: string | undefined, more: Record<string, string> = {}): Promise<HarnessResponse> {
  return harness.request("/Greeter/echo", { json: 1, headers: { ...as(token).headers, ...more } });
}

describe("an ingress with tokens", () => {
  beforeEach(async () => {
    harness = await startWithTokens();
  });
  afterEach(() => harness.close());

  it("accepts a valid token and passes its principal to the handler", async () => {
    const response = await echo(TOKENS.ada);
    assert.equal(response.status, 200);
    assert.deepEqual(
      response.json.headers.filter(([name]: [string]) => name.startsWith("x-holdfast-")),
      [["x-holdfast-principal", "ada"]],
    );
  });

  it("does not let callers set their own principal", async () => {
    const forged = { "x-holdfast-principal": "root", "x-holdfast-anything": "1", "X-Restate-Id": "1" };
    const { json } = await echo(TOKENS.bob, forged);
    const names = json.headers.filter(([name]: [string]) => /^x-(holdfast|restate)-/.test(name));
    assert.deepEqual(names, [["x-holdfast-principal", "bob"]]);
  });

  const wrong: ReadonlyArray<readonly [what: string, authorization: string | undefined]> = [
    ["no header", undefined],
    ["an empty header", ""],
    ["a wrong token", "Bearer wrong"],
    ["an empty token", "Bearer "],
    ["a token without its scheme", TOKENS.ada],
    ["another scheme", `Basic ${Buffer.from(`ada:${TOKENS.ada}`).toString("base64")}`],
    ["the token in pieces", "Bearer ada-secret 0123456789"],
    ["the beginning of a token", `Bearer ${TOKENS.ada.slice(0, -1)}`],
    ["more than a token", `Bearer ${TOKENS.ada}x`],
    ["another case", `Bearer ${TOKENS.ada.toUpperCase()}`],
    ["the digest, as the configuration has it", `Bearer ${sha256(TOKENS.ada)}`],
    ["two tokens", `Bearer ${TOKENS.ada}, Bearer wrong`],
  ];
  for (const [what, authorization] of wrong) {
    it(`responds to ${what} with the same 401 on every path, and starts nothing`, async () => {
      const headers: Record<string, string> = authorization === undefined ? {} : { authorization };
      const before = harness.engine.proposed.length;
      const bodies = new Set<string>();
      const paths = [
        "/Greeter/echo",
        "/Greeter/hidden",
        "/Nobody/knows",
        "/restate/health",
        "/restate/output/x",
        "/%ff",
      ];
      for (const path of paths) {
        const response = await harness.request(path, { headers, json: 1 });
        assertProblem(response, 401, "unauthorized");
        assert.equal(response.headers.get("www-authenticate"), "Bearer");
        bodies.add(response.text);
      }
      assert.equal(bodies.size, 1);
      assert.equal(harness.engine.proposed.length, before);
    });
  }

  it("also authenticates requests that Node's parser reads, and later requests on the same connection", async () => {
    const line = (token: string, unusual: string): string =>
      `POST /Greeter/echo HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${token}\r\n${unusual}Content-Length: 0\r\n\r\n`;
    const unusual = "Connection: keep-alive, x\r\n";
    const sent = [
      line(TOKENS.ada, ""),
      line("wrong", ""),
      line("wrong", unusual),
      line(TOKENS.ada, unusual),
    ].join("");
    const statuses = parseResponses(await exchangeRaw(harness.server.port, sent)).map(({ status }) => status);
    assert.deepEqual(statuses, [200, 401, 401, 200]);
    const twice = `POST /Greeter/echo HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer wrong\r\nAuthorization: Bearer ${TOKENS.ada}\r\nContent-Length: 0\r\n\r\n`;
    assert.deepEqual(
      parseResponses(await exchangeRaw(harness.server.port, twice)).map(({ status }) => status),
      [401],
    );
  });

  it("stores no token in the journal", async () => {
    await echo(TOKENS.ada);
    const written = harness.engine.proposed.map((record) =>
      record.kind === "invoke" ? Buffer.from(record.input).toString("latin1") + JSON.stringify(record) : "",
    );
    assert.ok(written.some((text) => text.includes("ada")));
    assert.doesNotMatch(written.join(""), /ada-secret/);
  });
});

describe("limits on callers", () => {
  afterEach(() => harness.close());

  it("throttle repeated invalid tokens from one address, but never valid ones", async () => {
    harness = await startWithTokens({ "ingress.authFailuresMax": 5 });
    for (let n = 0; n < 5; n++) assert.equal((await echo(`wrong-${n}`)).status, 401);
    const response = await echo("wrong-again");
    assertProblem(response, 429, "rate-limited");
    assert.ok(response.headers.get("retry-after"));
    assert.equal((await echo(TOKENS.ada)).status, 200);
    harness.engine.time += 60_000;
    assert.equal((await echo("wrong-again")).status, 401);
  });

  for (const [proxies, isShared] of [
    ["loopback, 10.0.0.0/8", false],
    ["192.168.0.1", true],
  ] as const) {
    it(`${isShared ? "count for the proxy" : "count for the caller behind the proxy"} with ${proxies} trusted`, async () => {
      harness = await startWithTokens({ "ingress.authFailuresMax": 1, "ingress.trustedProxies": proxies });
      // The caller controls the first address. The proxies appended the others.
      const failed = async (address: string, forged: string) =>
        (await echo(`wrong-${forged}`, { "x-forwarded-for": `${forged}, ${address}, 10.1.2.3` })).status;
      assert.equal(await failed("203.0.113.1", "1.1.1.2"), 401);
      assert.equal(await failed("203.0.113.1", "1.1.1.3"), 429);
      assert.equal(await failed("203.0.113.2", "1.1.1.4"), isShared ? 429 : 401);
    });
  }

  it("prevent one principal from crowding out the others", async () => {
    harness = await startWithTokens({ "ingress.principalRateMax": 3 });
    for (let n = 0; n < 3; n++) assert.equal((await echo(TOKENS.ada)).status, 200);
    assertProblem(await echo(TOKENS.ada), 429, "rate-limited");
    assert.equal((await echo(TOKENS.bob)).status, 200);
    harness.engine.time += 1_000;
    assert.equal((await echo(TOKENS.ada)).status, 200);
  });
});

describe("an ingress with JWT", () => {
  let issuer: Listener;
  let answer: (response: ServerResponse) => void;

  beforeEach(async () => {
    answer = (response) => response.end(JSON.stringify(keySetDocument()));
    issuer = await listen(createServer((_req, response) => answer(response)));
    harness = await startWith({
      "ingress.auth": "jwt",
      "ingress.jwt.jwksUrl": `${issuer.url}/keys`,
      "ingress.jwt.issuer": ISSUER,
      "ingress.jwt.audiences": [AUDIENCE],
      "ingress.authFailuresMax": 5,
    });
  });
  afterEach(async () => {
    await harness.close();
    await issuer.close();
  });

  it("fetches the issuer's keys and accepts its tokens, even while a body is still arriving", async () => {
    const token = tokenOf("ES256", harness.engine.now());
    const large = "x".repeat(50_000);
    const responses = await Promise.all([
      echo(token),
      harness.request("/Greeter/echo", { ...as(token), json: large }),
      harness.request("/Greeter/echo", as(tokenOf("RS256", harness.engine.now()))),
    ]);
    assert.deepEqual(
      responses.map(({ status }) => status),
      [200, 200, 200],
    );
    assert.equal(responses[1]?.json.body.length, large.length + 2);
  });

  it("responds with 401 to invalid tokens, and with 429 when there are too many", async () => {
    assertProblem(await echo(tokenOf("ES256", 0)), 401, "unauthorized");
    const forged = (): string =>
      tokenOf("EdDSA", harness.engine.now(), { signature: () => new Uint8Array(64) });
    for (let n = 0; n < 4; n++) assertProblem(await echo(forged()), 401, "unauthorized");
    assertProblem(await echo(forged()), 429, "rate-limited");
  });

  it("accepts previously valid tokens, even after a minute and from an address with too many invalid ones", async () => {
    const token = tokenOf("ES256", harness.engine.now());
    assert.equal((await echo(token)).status, 200);
    harness.engine.time += 61_000;
    for (let n = 0; n < 5; n++) assertProblem(await echo("forged"), 401, "unauthorized");
    assertProblem(await echo("forged"), 429, "rate-limited");
    assert.equal((await echo(token)).status, 200);
    assertProblem(await echo("forged"), 429, "rate-limited");
  });

  it("throttles a previously valid token once it has expired or its key is gone", async () => {
    const expiring = tokenOf("ES256", harness.engine.now());
    const withdrawn = tokenOf("EdDSA", harness.engine.now(), {
      claims: { exp: harness.engine.now() / 1_000 + 3_600 },
    });
    for (const token of [expiring, withdrawn]) assert.equal((await echo(token)).status, 200);
    answer = (response) => response.end(JSON.stringify({ keys: [publicJwk("ES256")] }));
    harness.engine.time += 11 * 60_000;
    // The first verification finds that the key is gone. After that, the token is treated like any other invalid token.
    assertProblem(await echo(withdrawn), 401, "unauthorized");
    for (let n = 0; n < 4; n++) assertProblem(await echo("forged"), 401, "unauthorized");
    for (const token of [expiring, withdrawn]) assertProblem(await echo(token), 429, "rate-limited");
  });

  it("logs why a token is rejected, once a minute for each reason, without quoting the token", async () => {
    const expired = tokenOf("ES256", 0);
    for (const token of [expired, "forged", expired, "forged"]) await echo(token);
    assert.equal(warnings.length, 2);
    assert.match(warnings[0] ?? "", /token with 401: the token has expired/);
    assert.doesNotMatch(warnings.join("\n"), new RegExp(`forged|${expired.split(".").join("|")}`));
    harness.engine.time += 60_000;
    await echo("forged");
    assert.equal(warnings.length, 3);
  });

  it("supports any principal name: handlers get it unchanged, and results belong to their owner", async () => {
    const names = [
      "zoë@example.com",
      "zoe@example.com",
      "samlp|acme|Ada Lovelace",
      "samlp|acme|Ada%20Lovelace",
    ];
    const called: Array<{ token: string; id: string }> = [];
    for (const sub of names) {
      const token = tokenOf("ES256", harness.engine.now(), { claims: { sub } });
      const response = await echo(token, { "idempotency-key": "same" });
      assert.deepEqual(response.json.headers.at(-1), ["x-holdfast-principal", sub]);
      called.push({ token, id: response.headers.get("x-restate-id") ?? "" });
    }
    assert.equal(new Set(called.map(({ id }) => id)).size, names.length);
    for (const { token } of called) {
      for (const { token: owner, id } of called) {
        const { status } = await harness.request(`/restate/output/${id}`, { ...as(token), method: "GET" });
        assert.equal(status, token === owner ? 200 : 404);
      }
    }
  });

  const bad: ReadonlyArray<readonly [what: string, give: (response: ServerResponse) => void]> = [
    ["an error", (response) => response.writeHead(500).end("secret")],
    [
      "a redirect",
      (response) =>
        response.req.url === "/keys"
          ? response.writeHead(302, { location: "/moved" }).end()
          : response.end(JSON.stringify(keySetDocument())),
    ],
    ["no JSON", (response) => response.end("<html>")],
    ["no keys", (response) => response.end('{"keys":[]}')],
    ["an oversized response", (response) => response.end(`"${"x".repeat(300_000)}"`)],
    ["half of it", (response) => void response.write("{", () => response.destroy())],
  ];
  for (const [what, give] of bad) {
    it(`responds with 503 when the issuer returns ${what}`, async () => {
      answer = give;
      const rejected = await echo(tokenOf("ES256", harness.engine.now()));
      assertProblem(rejected, 503, "authentication-unavailable");
      assert.doesNotMatch(rejected.text, /secret|html/);
    });
  }
});

describe("an invalid authentication configuration", () => {
  const jwt = {
    "ingress.auth": "jwt",
    "ingress.jwt.jwksUrl": "https://issuer.test/keys",
    "ingress.jwt.issuer": ISSUER,
    "ingress.jwt.audiences": [AUDIENCE],
  };
  const rows: ReadonlyArray<readonly [what: string, given: Record<string, unknown>]> = [
    ["no tokens", { "ingress.auth": "token" }],
    ["a token as it is", { "ingress.auth": "token", "ingress.tokens": ["ada=canary"] }],
    ["a token without a name", { "ingress.auth": "token", "ingress.tokens": [`=${sha256("x")}`] }],
    ["a line without a name", { "ingress.auth": "token", "ingress.tokens": [sha256("canary")] }],
    ["keys over plain http", { ...jwt, "ingress.jwt.jwksUrl": "http://issuer.test/keys" }],
    ["keys from a file", { ...jwt, "ingress.jwt.jwksUrl": "file:///keys" }],
    ["no keys", { ...jwt, "ingress.jwt.jwksUrl": "" }],
    ["no issuer", { ...jwt, "ingress.jwt.issuer": "" }],
    ["no audience", { ...jwt, "ingress.jwt.audiences": [] }],
    ["no algorithm", { ...jwt, "ingress.jwt.algorithms": [] }],
    ["a symmetric algorithm", { ...jwt, "ingress.jwt.algorithms": ["HS256"] }],
    ["no algorithm at all, by name", { ...jwt, "ingress.jwt.algorithms": ["none"] }],
  ];
  for (const [what, input] of rows) {
    it(`(${what}) fails at startup with an error that contains no secret`, () => {
      const { values } = loadConfig({ arguments: input });
      assert.throws(
        () => createAuthentication(values, systemClock, () => {}),
        (error: Error & { code?: string }) => {
          assert.equal(error.code, "config-invalid");
          assert.doesNotMatch(error.message, /canary/);
          return true;
        },
      );
    });
  }

  it("is not the default, in which any caller is accepted and has no principal", async () => {
    assert.equal(
      createAuthentication(loadConfig().values, systemClock, () => {}),
      undefined,
    );
    assert.equal(harnessSettings.authenticate, undefined);
  });
});
