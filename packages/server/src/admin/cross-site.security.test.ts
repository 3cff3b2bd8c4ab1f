/** Requests that a third-party web page can make a browser send to the local admin API must not change anything. */

import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";

import { parseResponses, exchangeRaw } from "../base/http/testing/raw-http.ts";
import { adminRoutes } from "./admin-api.ts";
import { AdminHarness } from "./testing/admin-harness.ts";

let harness: AdminHarness;
let victim: string;

before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());
/** Call this in each suite. Hooks outside a suite would apply to the tests of every file. */
function freshForEachTest(): void {
  beforeEach(async () => {
    victim = await harness.invoke({ service: "Greeter", handler: "hang" });
    harness.engine.proposed.length = 0;
  });
}

/** A request, with its header lines other than Host. */
type Form = readonly [what: string, method: string, headers: readonly string[], body: string, status: number];

const kill = (): string => `/invocations/${victim}/kill`;
const TARGETS: ReadonlyArray<readonly [what: string, path: () => string, body: string]> = [
  ["an action", kill, ""],
  ["a registration", () => "/deployments", '{"url":"http://127.0.0.1:1"}'],
  ["a bulk action", () => "/invocations/bulk", '{"action":"kill","filter":{"service":"Greeter"}}'],
  ["a registration as Restate's clients do it", () => "/v3/deployments", '{"uri":"http://127.0.0.1:1"}'],
  ["a state", () => "/services/Counter/state", '{"object_key":"k","new_state":{}}'],
  ["a batch", () => "/internal/invocations_batch_operations/kill", '{"invocation_ids":["inv_1"]}'],
  ["a promise", () => "/services/Deploy/promises/k/approval/resolve", '{"by":"eve"}'],
  ["a query", () => "/query", '{"query":"SELECT 1"}'],
];

/** Requests with and without origin headers. Old browsers and privacy tools omit them. */
const ORIGINS: ReadonlyArray<readonly [what: string, lines: readonly string[]]> = [
  [
    "of another site",
    ["Origin: http://evil.example", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: no-cors"],
  ],
  ["of another port", ["Origin: http://localhost:3000", "Sec-Fetch-Site: same-site"]],
  ["of a sandboxed page", ["Origin: null"]],
  ["that says nothing of its page", []],
  ["that says nothing, with a password in its address", ["Authorization: Basic dTpw"]],
];

const TYPES = [
  "application/x-www-form-urlencoded",
  "multipart/form-data; boundary=b",
  "text/plain",
  "text/plain; charset=application/json",
  "text/plain;application/json",
  "text/plain, application/json",
  "application/json, text/plain",
  "",
];

describe("a POST that a page can send without a preflight request", () => {
  freshForEachTest();
  for (const [origin, originLines] of ORIGINS) {
    for (const type of TYPES) {
      it(`${origin}, with content type "${type}", changes nothing`, async () => {
        for (const [what, path, json] of TARGETS) {
          for (const body of json === "" ? [""] : [json, `x=${json}`, ""]) {
            const lines = [
              `POST ${path()} HTTP/1.1`,
              "Host: localhost:9070",
              ...originLines,
              ...(type === "" ? [] : [`Content-Type: ${type}`]),
              `Content-Length: ${body.length}`,
            ];
            const [response] = parseResponses(
              await exchangeRaw(harness.server.port, `${lines.join("\r\n")}\r\n\r\n${body}`),
            );
            assert.ok(response?.status === 403 || response?.status === 415, `${what}: ${response?.status}`);
          }
        }
        assert.deepEqual(harness.engine.proposed, []);
      });
    }
  }
});

describe("a request that needs a preflight", () => {
  freshForEachTest();
  const forms: readonly Form[] = [
    ["json", "POST", ["Content-Type: application/json"], "", 403],
    ["another method", "DELETE", [], "", 403],
    ["a change", "PATCH", ["Content-Type: application/json"], "{}", 403],
    ["a token", "POST", ["Authorization: Bearer x"], "", 403],
    ["the question itself", "OPTIONS", ["Access-Control-Request-Method: PATCH"], "", 403],
  ];
  for (const [what, method, headers, body, status] of forms) {
    it(`${what} is rejected for other origins, and no response has CORS headers`, async () => {
      const lines = [
        `${method} ${kill()} HTTP/1.1`,
        "Host: localhost",
        "Origin: http://evil.example",
        ...headers,
      ];
      const received = await exchangeRaw(
        harness.server.port,
        `${lines.join("\r\n")}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
      );
      assert.equal(parseResponses(received)[0]?.status, status);
      assert.doesNotMatch(received, /access-control/i);
      assert.deepEqual(harness.engine.proposed, []);
    });
  }

  it("gets no CORS headers for the server's own origin either, which does not need them", async () => {
    const response = await harness.get("/version", { headers: { origin: harness.server.url } });
    assert.equal(response.status, 200);
    assert.equal(response.headers.get("access-control-allow-origin"), null);
  });
});

describe("GET", () => {
  freshForEachTest();
  it("changes nothing, on any path of the admin API", async () => {
    const input: Readonly<Record<string, string>> = {
      "{id}": victim,
      "{service}": "Deploy",
      "{key}": "k",
      "{name}": "approval",
    };
    const paths = adminRoutes.documented
      // Skip `/changes`, whose response never ends.
      .filter((route) => route.startsWith("GET ") && route !== "GET /changes")
      .map((route) => route.slice(4).replace(/\{\w+\}/g, (name) => input[name] ?? "x"));
    assert.ok(paths.length > 10);
    for (const path of paths) await harness.get(path);
    assert.deepEqual(harness.engine.proposed, []);
  });

  it("is rejected for a page that navigates to it, shows it as an image or loads it as a script", async () => {
    for (const mode of ["navigate", "no-cors", "cors"]) {
      const headers = { "sec-fetch-site": "cross-site", "sec-fetch-mode": mode };
      assert.equal((await harness.get("/invocations", { headers })).status, 403);
    }
  });

  it("cannot be overridden to another method by a header or a query parameter", async () => {
    const headers = { "x-http-method-override": "DELETE", "x-method-override": "POST" };
    const response = await harness.get(`${kill()}?_method=POST`, { headers });
    assert.equal(response.status, 405);
    assert.deepEqual(harness.engine.proposed, []);
  });
});

describe("an operator without a browser", () => {
  freshForEachTest();
  it("can act with a JSON body, with an empty body and a JSON content type, or with a token", async () => {
    const json = { "content-type": "application/json" };
    assert.equal((await harness.send("POST", kill(), undefined, { headers: json })).status, 200);
    victim = await harness.invoke({ service: "Greeter", handler: "hang" });
    assert.equal((await harness.send("PATCH", kill())).status, 200);
    victim = await harness.invoke({ service: "Greeter", handler: "hang" });
    assert.equal((await harness.send("POST", kill(), {})).status, 200);
    const other = await AdminHarness.start({ token: "t" });
    const id = await other.invoke({ service: "Greeter", handler: "hang" });
    const headers = { authorization: "Bearer t" };
    assert.equal((await other.send("POST", `/invocations/${id}/kill`, undefined, { headers })).status, 200);
    await other.close();
  });

  it("gets a hint about the required content type", async () => {
    const response = await harness.send("POST", kill());
    assert.equal(response.status, 415);
    assert.match(response.json.hint, /content-type: application\/json/);
  });
});
