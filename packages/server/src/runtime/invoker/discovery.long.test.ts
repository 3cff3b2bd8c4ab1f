/** Tests which manifests discovery accepts, and how it distinguishes an endpoint from other HTTP servers. */

import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { describe, it } from "node:test";

import { HoldfastError, MANIFEST_MEDIA_TYPE, type ErrorCode } from "@holdfast/protocol";
import { freePort } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { checkManifest, discoverManifest as discoverAt, parseEndpointManifest } from "./discovery.ts";
import { invokerNetworkRules } from "./egress-rules.ts";
import { EndpointResolver } from "./endpoint-address.ts";
import { scriptedManifest } from "./testing/scripted-endpoint.ts";
import { anyAddress } from "./testing/session-harness.ts";

const [scriptedService] = scriptedManifest.services;
assert.ok(scriptedService);
const handlers = scriptedService.handlers;

const TRIES = 4;

const discover = (at: string, headers = {}, options = {}) => discoverAt(at, headers, anyAddress(), options);

type Answer = (response: ServerResponse) => unknown;

const says =
  (status: number, body = "", type: string = MANIFEST_MEDIA_TYPE): Answer =>
  (response) =>
    response.writeHead(status, { "content-type": type }).end(body);
const manifestAnswer = says(200, JSON.stringify(scriptedManifest));
const halfAnswer: Answer = (response) => {
  response.writeHead(200, { "content-type": MANIFEST_MEDIA_TYPE, "content-length": "1000" });
  response.write("{", () => response.destroy());
};

/** Starts an endpoint that sends the given responses in order and then repeats the last one. */
async function answering(...responses: readonly Answer[]) {
  const asked: IncomingMessage[] = [];
  const server = createServer((request, response) =>
    (responses[asked.push(request) - 1] ?? responses.at(-1))?.(response),
  );
  return { ...(await listen(server)), asked };
}

/** Asserts that discovery fails with a client error that explains the problem and does not leak the remote server's response. */
async function rejected(at: string, code: ErrorCode, reason: RegExp, headers = {}): Promise<void> {
  await assert.rejects(discover(at, headers), (error: unknown) => {
    assert.ok(error instanceof HoldfastError, String(error));
    assert.equal(error.code, code);
    assert.ok(error.status < 500, `${error.status}`);
    assert.match(error.message, reason);
    assert.doesNotMatch(JSON.stringify(error) + error.message, /stack trace/);
    return true;
  });
}

// These tests run concurrently, because most of them wait between retries.
describe("discovery", { concurrency: true }, () => {
  it("requests the manifest under the deployment's URL with its headers, and returns the manifest", async () => {
    await using endpoint = await answering(manifestAnswer);
    assert.deepEqual(await discover(`${endpoint.url}/base/`, { "x-secret": "s" }), scriptedManifest);
    await discover(`${endpoint.url}/base?tenant=7`);
    const [{ url, headers }, second] = endpoint.asked;
    const restates = [1, 2, 3, 4].map((n) => `application/vnd.restate.endpointmanifest.v${n}+json`);
    assert.deepEqual([url, second.url], ["/base/discover", "/base/discover?tenant=7"]);
    assert.deepEqual(
      [headers.accept, headers["x-secret"]],
      [[MANIFEST_MEDIA_TYPE, ...restates].join(", "), "s"],
    );
  });

  it("reports why a request cannot be sent to an address", async () => {
    await using endpoint = await answering(manifestAnswer);
    const { url } = endpoint;
    await rejected("not a url", "deployment-unreachable", /not a valid URL/);
    await rejected(url.replace("http:", "ftp:"), "deployment-unreachable", /scheme "ftp:" is not supported/);
    await rejected(url.replace("//", "//user:secret@"), "deployment-unreachable", /credentials/);
    await rejected(url, "deployment-unreachable", /header/i, { "x-secret": "line\r\nbreak" });
  });

  it("retries a few times if the connection is refused or the host name does not resolve", async (t) => {
    const sign = t.mock.fn(() => ({}));
    const notFound = Object.assign(new Error("getaddrinfo ENOTFOUND"), { code: "ENOTFOUND" });
    const resolve = t.mock.fn((_name, done) => setImmediate(() => done(notFound, [])));
    const addresses = new EndpointResolver(invokerNetworkRules({ allowed: [], denied: [] }), resolve);
    const code = "deployment-unreachable";
    const nobody = `http://127.0.0.1:${await freePort()}`;
    await Promise.all([
      assert.rejects(discover(nobody, {}, { sign }), { code, message: /ECONNREFUSED/ }),
      assert.rejects(discoverAt("http://nobody.invalid", {}, addresses), { code, message: /ENOTFOUND/ }),
    ]);
    assert.deepEqual([sign.mock.callCount(), resolve.mock.callCount()], [TRIES, TRIES]);
  });

  const rejections: ReadonlyArray<[name: string, answer: Answer, reason: RegExp, tries?: number]> = [
    ["404", says(404, "nothing here"), /returned status 404\. Check that this is the address/],
    ["401", says(401), /returned status 401\. .*`holdfast version --server`/],
    ["a redirect", says(302), /returned status 302/],
    ["501", says(501), /returned status 501/],
    ["500", says(500, "secret stack trace", "text/plain"), /returned status 500/, TRIES],
    ["a web page", says(200, "<html>", "text/html"), /content type text\/html/],
    ["invalid JSON", says(200, "{"), /not valid JSON/],
    ["a manifest of megabytes", says(200, `"${"x".repeat(2_000_000)}"`), /larger than/],
    ["a truncated body", halfAnswer, /connection was lost|ECONNRESET|aborted/, TRIES],
  ];
  for (const [name, response, reason, tries = 1] of rejections) {
    it(`rejects an endpoint that responds with ${name}, ${tries === 1 ? "immediately" : "after a few attempts"}`, async () => {
      await using endpoint = await answering(response);
      const code = response === halfAnswer ? "deployment-unreachable" : "deployment-incompatible";
      await rejected(endpoint.url, code, reason);
      assert.equal(endpoint.asked.length, tries);
    });
  }

  for (const status of [408, 429, 500, 502, 503, 504]) {
    it(`retries after ${status} and signs each request separately, because a signature is accepted only once`, async () => {
      await using endpoint = await answering(says(status), says(status), manifestAnswer);
      let signed = 0;
      const sign = () => ({ "x-signature": String(++signed) });
      assert.deepEqual(await discover(endpoint.url, {}, { sign }), scriptedManifest);
      assert.deepEqual(
        endpoint.asked.map(({ headers }) => headers["x-signature"]),
        ["1", "2", "3"],
      );
    });
  }
});

describe("a manifest", () => {
  const service = (changes: object): object => ({
    ...scriptedManifest,
    services: [{ ...scriptedService, ...changes }],
  });
  const handler = (changes: object): object => service({ handlers: [{ ...handlers[0], ...changes }] });
  const many = (count: number, make: (n: number) => object): object[] =>
    Array.from({ length: count }, (_, n) => make(n));

  const bad: ReadonlyArray<[name: string, manifest: unknown, reason: RegExp]> = [
    ["that is a list", [], /not an object/],
    ["that is null", null, /not an object/],
    ["without the SDK's name", { ...scriptedManifest, sdk: 1 }, /"sdk" in its manifest must be a string/],
    ["without wires", { ...scriptedManifest, wires: [] }, /does not list any "wires"/],
    ["of another wire", { ...scriptedManifest, wires: ["restate"] }, /supports only "native"/],
    ["without services", { ...scriptedManifest, services: [] }, /no services/],
    [
      "of too many services",
      {
        ...scriptedManifest,
        services: many(1_001, (n) => ({ ...scriptedService, name: `s${n}` })),
      },
      /1001 services; the limit is 1000/,
    ],
    [
      "that names a service twice",
      { ...scriptedManifest, services: [scriptedService, scriptedService] },
      /"script" is defined twice/,
    ],
    ["of a service with a slash", service({ name: "a/b" }), /is not a valid service name/],
    ["of a service named like a path of ours", service({ name: "restate" }), /reserved/],
    ["of a service of unknown kind", service({ kind: "actor" }), /unknown kind "actor"/],
    [
      "of a service whose name cannot become text",
      service({ name: { toString: 1 } }),
      /\{"toString":1\}" is not a valid service name/,
    ],
    ["of a service without handlers", service({ handlers: [] }), /no handlers/],
    ["that names a handler twice", service({ handlers: [handlers[0], handlers[0]] }), /twice/],
    ["of a handler without a name", handler({ name: "" }), /is not a valid handler name/],
    ["of a handler of the wrong kind", handler({ kind: "exclusive" }), /not valid for this service/],
    [
      "of a workflow without run",
      service({ kind: "workflow", handlers: [{ name: "go", kind: "shared" }] }),
      /exactly one handler of kind "run", not 0/,
    ],
    [
      "with a negative duration",
      handler({ inactivityTimeoutMs: -1 }),
      /inactivityTimeoutMs of handler "script\/go" .*, not -1/,
    ],
    ["with a broken duration", service({ abortTimeoutMs: 1.5 }), /abortTimeoutMs of service "script"/],
    ["with a flag that is none", handler({ lazyState: "yes" }), /lazyState/],
    ["with a policy that is none", handler({ retryPolicy: 3 }), /retryPolicy/],
    [
      "with an endless factor",
      handler({ retryPolicy: { factor: Number.POSITIVE_INFINITY } }),
      /retryPolicy\.factor/,
    ],
    ["with another end of retries", handler({ retryPolicy: { onMaxAttempts: "drop" } }), /onMaxAttempts/],
  ];
  for (const [name, manifest, reason] of bad) {
    it(`${name} is rejected with the reason`, () => {
      assert.throws(
        () => checkManifest("http://there", manifest),
        (error: unknown) => {
          assert.ok(error instanceof HoldfastError && error.code === "deployment-incompatible");
          assert.match(error.message, /http:\/\/there/);
          assert.match(error.message, reason);
          return true;
        },
      );
    });
  }

  it("that is nested too deeply is rejected before it can overflow the stack", () => {
    for (const depth of [257, 100_000]) {
      const schema = `${'{"not":'.repeat(depth)}{}${"}".repeat(depth)}`;
      const text = JSON.stringify(handler({ inputSchema: "SCHEMA" })).replace('"SCHEMA"', schema);
      assert.throws(() => parseEndpointManifest("http://there", text), {
        code: "deployment-incompatible",
        message: /deeper/,
      });
    }
  });

  it("that exceeds the depth or size limits is rejected before parsing, with the specific reason", () => {
    const tooDeep = { code: "deployment-incompatible", message: /manifest is nested deeper than 256 levels/ };
    assert.throws(() => parseEndpointManifest("http://there", "[".repeat(600)), tooDeep);
    const tooMany = { code: "deployment-incompatible", message: /manifest has more than 250000 keys/ };
    assert.throws(() => parseEndpointManifest("http://there", `[${'{"a":1},'.repeat(250_001)}1]`), tooMany);
  });

  it("from an unsupported runtime is rejected with the required version", () => {
    for (const [runtime, isFine] of [
      ["node/18.20.8", false],
      ["node/20.11.0", true],
      ["node/24.1.0", true],
      ["bun/1.2.0", true],
    ] as const) {
      const check = () => checkManifest("http://there", { ...scriptedManifest, runtime });
      if (isFine) check();
      else {
        const details = { url: "http://there", runtime, required: "Node 20 or newer" };
        assert.throws(check, { code: "runtime-unsupported", message: /18\.20\.8/, details });
      }
    }
  });
});
