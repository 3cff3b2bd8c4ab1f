import assert from "node:assert/strict";
import { after, describe, it } from "node:test";

import type { ErrorBody } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { parseResponses, exchangeRaw } from "../base/http/testing/raw-http.ts";
import { assertProblem, IngressHarness, type HarnessRequest } from "./testing/ingress-harness.ts";

const harness = await IngressHarness.start();
const impatient = await IngressHarness.start(undefined, { requestTimeoutMs: 1_000 });
after(() => Promise.all([harness.close(), impatient.close()]));

describe("the ingress rejects invalid requests in one format", () => {
  const GET = { method: "GET" };
  const asJson = (body: BodyInit): HarnessRequest => ({
    body,
    headers: { "content-type": "application/json" },
  });
  const longKey = "k".repeat(8 * 1024 + 1);
  /** The cases, by the status and error code of the response. */
  const rejected: Record<string, ReadonlyArray<[what: string, path: string, init?: HarnessRequest]>> = {
    "404 service-not-found": [
      ["unknown service", "/Nobody/greet"],
      [
        "lookup of an unknown service",
        "/restate/lookup",
        { json: { target: "workflow", workflowName: "Nope", workflowKey: "k" } },
      ],
      [
        "a promise of an unknown workflow",
        "/restate/promises/Deplay/k/approval/resolve",
        { json: { by: "me" } },
      ],
    ],
    "404 handler-not-found": [["unknown handler", "/Greeter/shout"]],
    "400 path-invalid": [
      ["no path", "/"],
      ["a path that is too short", "/Greeter"],
      ["a path that is too long", "/Counter/a/b/c/d"],
      ["a key that is not UTF-8", "/Counter/%ff/add"],
      ["a broken percent sign", "/Counter/%zz/add"],
      ["NUL in a key", "/Counter/a%00b/add"],
    ],
    "400 key-missing": [
      ["an object without key", "/Counter/add"],
      ["an object with an empty key", "/Counter//add"],
    ],
    "400 key-invalid": [
      ["a plain service with a longer path", "/Greeter/greet/k/x"],
      ["a key before a plain handler", "/Greeter/echo/echo"],
      ["a key for a plain service", "/Greeter/ada/echo"],
      ["a key beyond the limit", `/Counter/${longKey}/get`],
    ],
    "414 url-too-long": [["a URL beyond the limit", `/Counter/${"k".repeat(13_000)}/get`]],
    "405 method-not-allowed": [
      ["method PUT", "/Greeter/echo", { method: "PUT" }],
      ["method DELETE", "/Greeter/echo", { method: "DELETE" }],
      ["OPTIONS without CORS", "/Greeter/echo", { method: "OPTIONS" }],
      ["a result with POST", "/restate/workflow/Deploy/k/output"],
      ["GET on an awakeable", "/restate/a/sign_1oops/resolve", GET],
    ],
    "415 content-type-mismatch": [
      ["a wrong content type", "/Greeter/echo", { body: "hi", headers: { "content-type": "text/plain" } }],
    ],
    "400 body-invalid-json": [
      ["malformed JSON", "/Greeter/echo", asJson("{nope")],
      ["malformed JSON without content type", "/Greeter/echo", { body: new Blob(["{nope"]) }],
      ["bytes that are not UTF-8", "/Greeter/echo", asJson(Buffer.from([0x22, 0xff, 0x22]))],
      ["JSON that is nested too deeply", "/Greeter/echo", asJson("[".repeat(200) + "]".repeat(200))],
      ["attach with malformed JSON", "/restate/attach", asJson("{")],
    ],
    "400 input-invalid": [
      ["JSON of another type than the schema's", "/Greeter/greet", { json: { name: 7 } }],
      ["JSON that lacks a required field", "/Greeter/greet/send", { json: {} }],
      [
        "a promise value that does not match",
        "/restate/promises/Deploy/never/approval/resolve",
        { json: {} },
      ],
    ],
    "413 body-too-large": [["a body beyond the limit", "/Greeter/echo", { json: "x".repeat(70_000) }]],
    "415 media-type-unsupported": [
      ["a compressed body", "/Greeter/echo", { body: "x", headers: { "content-encoding": "gzip" } }],
    ],
    "400 delay-not-allowed": [["a delay on a call", "/Greeter/echo?delay=1s"]],
    "400 delay-invalid": [
      ["a delay that is none", "/Greeter/echo/send?delay=bogus"],
      ["a negative delay", "/Greeter/echo/send?delay=-5s"],
      ["an empty delay", "/Greeter/echo/send?delay="],
      ["a delay beyond all dates", "/Greeter/echo/send?delay=9999999999d"],
    ],
    "400 idempotency-key-invalid": [
      ["an empty idempotency key", "/Greeter/echo", { headers: { "idempotency-key": "" } }],
      ["a long idempotency key", "/Greeter/echo", { headers: { "idempotency-key": "i".repeat(257) } }],
    ],
    "400 idempotency-key-not-allowed": [
      ["an idempotency key on a workflow's run", "/Deploy/a/run", { headers: { "idempotency-key": "i" } }],
    ],
    "400 service-private": [
      ["a private handler", "/Greeter/hidden"],
      ["a handler of a private service", "/Secret/run"],
    ],
    "400 scope-invalid": [
      ["a scope with a space", "/restate/scope/a%20b/call/Greeter/echo"],
      ["an empty scope", "/restate/scope//call/Greeter/echo"],
      ["a scope of 37 characters", `/restate/scope/${"s".repeat(37)}/call/Greeter/echo`],
      ["a limit key without a scope", "/Greeter/echo", { headers: { "x-restate-limit-key": "tenant" } }],
      ["a limit key in the query without a scope", "/Greeter/echo?limit-key=tenant"],
      ["a limit key of three parts", "/restate/scope/s/call/Greeter/echo?limit-key=a/b/c"],
      [
        "a target in no scope",
        "/restate/attach",
        { json: { target: "workflow", workflowName: "Deploy", workflowKey: "a", scope: "" } },
      ],
    ],
    "404 not-found": [
      ["a scope in a scope", "/restate/scope/s/scope/t/call/Greeter/echo"],
      ["a scope of nothing", "/restate/scope/s"],
      ["an unknown path below restate", "/restate/nonsense"],
      ["an unknown verb for a workflow", "/restate/workflow/Deploy/k/submit"],
    ],
    "400 invocation-id-invalid": [
      ["a bad invocation id", "/restate/invocation/inv_1oops/attach", GET],
      ["output of a bad id", "/restate/output/dp_1oops", GET],
    ],
    "400 awakeable-id-invalid": [["a bad awakeable id", "/restate/awakeables/sign_1oops/resolve"]],
    "404 invocation-not-found": [
      ["workflow output of an unknown key", "/restate/workflow/Deploy/unknown/output", GET],
      ["workflow attach of an unknown key", "/restate/workflow/Deploy/unknown/attach", GET],
    ],
    "400 request-invalid": [
      ["workflow attach of something else", "/restate/workflow/Counter/k/attach", GET],
      ["attach with an unknown target", "/restate/attach", { json: { target: "workflw" } }],
      ["attach without a target", "/restate/attach", { json: {} }],
      ["attach without a body", "/restate/attach"],
      [
        "output with a field of another target",
        "/restate/output",
        { json: { target: "workflow", workflowName: "Deploy", workflowKey: "a", service: "x" } },
      ],
      [
        "lookup with an unknown field",
        "/restate/lookup",
        { json: { target: "workflow", workflowNam: "Deploy" } },
      ],
      ["lookup with a doubled key", "/restate/lookup", asJson('{"target":"workflow","target":"invocation"}')],
    ],
    "404 promise-not-found": [
      ["a promise of a plain service", "/restate/promises/Greeter/k/approval", GET],
      ["an undeclared promise", "/restate/promises/Deploy/k/aproval", GET],
      ["an undeclared promise that is settled", "/restate/promises/Deploy/k/aproval/reject"],
    ],
    "403 origin-not-allowed": [
      ["another site's page", "/Greeter/echo", { headers: { origin: "http://evil.example" } }],
      [
        "another site's image",
        "/Greeter/echo",
        { method: "GET", headers: { "sec-fetch-site": "cross-site" } },
      ],
    ],
  };
  for (const [expected, rows] of Object.entries(rejected)) {
    const [status, error] = expected.split(" ");
    for (const [what, path, init] of rows) {
      it(`${what}: ${expected}`, async () => {
        const proposed = harness.engine.proposed.length;
        const response = await harness.request(path, init);
        assertProblem(response, Number(status), error);
        assert.equal(harness.engine.proposed.length, proposed, "nothing was proposed");
        if (response.status === 405) assert.ok(response.headers.get("allow"));
      });
    }
  }

  it("suggests the name that was probably meant", async () => {
    assert.match((await harness.request("/Greter/greet")).json.hint, /Did you mean "Greeter"\?/);
    assert.match((await harness.request("/Greeter/gret")).json.hint, /Did you mean "greet"\?/);
    assert.match(
      (await harness.request("/Greeter/shout")).json.hint,
      /Available handlers: .*greet.* register .* again/,
    );
    const promise = await harness.get("/restate/promises/Deploy/k/aproval");
    assert.match(promise.json.hint, /Did you mean "approval"\?/);
  });

  it("completes a target that lacks its key or its handler", async () => {
    for (const [path, hint] of [
      ["/Deploy/shop-46", /^To start the workflow, use Deploy\/shop-46\/run\.$/],
      ["/Counter/visits", /^Add the handler: Counter\/visits\/HANDLER\. Available handlers: .*add/],
      ["/Counter/add", /^Add the key: Counter\/KEY\/add\.$/],
    ]) {
      const call = assertProblem(await harness.request(path), 400, "key-missing");
      const send = assertProblem(await harness.request(`${path}/send`), 404, "handler-not-found");
      for (const problem of [call, send]) {
        assert.match(problem.message, /needs a key and a handler$/);
        assert.match(problem.hint, hint);
      }
    }
  });

  it("names the requested target if the invocation does not exist", async () => {
    const rows = [
      ["workflow/Deploy/shop-42", 'Workflow "Deploy" has not been started for key "shop-42"'],
      ["invocation/Greeter/echo/k", '"Greeter/echo" has not been called with idempotency key "k"'],
      ["invocation/Counter/c/get/k", '"Counter/c/get" has not been called with idempotency key "k"'],
    ];
    for (const [path, message] of rows) {
      for (const verb of ["attach", "output", "status"]) {
        const response = await harness.get(`/restate/${path}/${verb}`);
        assert.equal(assertProblem(response, 404, "invocation-not-found").message, message);
      }
    }
  });

  it("names the promise whose value does not match", async () => {
    const { json } = await harness.request("/restate/promises/Deploy/never/approval/resolve", { json: {} });
    assert.match(json.message, /^The value for promise "approval" of "Deploy" does not match/);
  });

  it("names the promise whose value has the wrong content type", async () => {
    const init = { body: "true", headers: { "content-type": "text/plain" } };
    const response = await harness.request("/restate/promises/Deploy/never/approval/resolve", init);
    const { message } = assertProblem(response, 415, "content-type-mismatch");
    assert.equal(message, 'Promise "approval" of "Deploy" does not accept content type "text/plain"');
  });

  it("lists every location where the input does not match", async () => {
    const { json } = await harness.request("/Greeter/greet", { json: { name: 1, friends: ["a", 2] } });
    assert.deepEqual(
      json.details.problems.map(({ at }: { at: string }) => at),
      ["/name", "/friends/1"],
    );
  });
});

describe("the ingress reports parser errors in the same format", { concurrency: true }, () => {
  const post = "POST /Greeter/echo HTTP/1.1\r\nhost: localhost\r\n";
  const chunked = "transfer-encoding: chunked\r\n\r\n";
  const malformed = [400, "request-malformed"] as const;
  const rows: ReadonlyArray<readonly [what: string, text: string, status: number, error: string]> = [
    ["no HTTP at all", "hello\r\n\r\n", 405, "method-not-allowed"],
    ["an unknown method", "BREW / HTTP/1.1\r\nhost: localhost\r\n\r\n", 405, "method-not-allowed"],
    ["CONNECT", "CONNECT a:1 HTTP/1.1\r\nhost: localhost\r\n\r\n", 405, "method-not-allowed"],
    ["HTTP/2 without TLS", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", ...malformed],
    ["a header name with a space", `${post}ho st: localhost\r\n\r\n`, ...malformed],
    ["no Host", "GET /restate/health HTTP/1.1\r\n\r\n", ...malformed],
    ["two Hosts", `${post}host: evil\r\n\r\n`, ...malformed],
    ["a foreign Host", "GET / HTTP/1.1\r\nhost: evil.example\r\n\r\n", 421, "host-not-allowed"],
    ["a target of another host", "GET http://evil/ HTTP/1.1\r\nhost: localhost\r\n\r\n", ...malformed],
    ["a path that is not encoded", "GET /\u043a/get HTTP/1.1\r\nhost: localhost\r\n\r\n", ...malformed],
    ["length and chunks together", `${post}content-length: 1\r\n${chunked}0\r\n\r\n`, ...malformed],
    ["a broken chunk", `${post}${chunked}zz\r\n`, ...malformed],
    ["headers beyond the limit", `${post}x-big: ${"x".repeat(40_000)}\r\n\r\n`, 431, "header-too-large"],
    ["too many headers", `${post}${"x-a: 1\r\n".repeat(80)}\r\n`, 431, "header-too-large"],
    ["an expectation", `${post}expect: cake\r\ncontent-length: 0\r\n\r\n`, 417, "expectation-failed"],
    ["a body that never comes", `${post}content-length: 10\r\n\r\n1`, 408, "request-timeout"],
    ["headers that never end", post, 408, "request-timeout"],
    ["a body that claims too much", `${post}content-length: 99999999\r\n\r\n`, 413, "body-too-large"],
    [
      "too many chunks",
      post + chunked + `8000\r\n${"x".repeat(0x8000)}\r\n`.repeat(3),
      413,
      "body-too-large",
    ],
  ];
  for (const [what, text, status, error] of rows) {
    it(`${what}: ${status} ${error}`, async () => {
      const { server } = error === "request-timeout" ? impatient : harness;
      const response = await exchangeRaw(server.port, Buffer.from(text));
      const [head = "", body = ""] = response.split("\r\n\r\n");
      assert.match(head, new RegExp(`^HTTP/1.1 ${status} `));
      assert.match(head, /content-type: application\/json/i);
      assert.match(head, /x-restate-error-source: ingress/i);
      const problem = JSON.parse(body) as ErrorBody;
      assert.deepEqual([problem.code, problem.error, problem.source], [status, error, "ingress"]);
      if (status === 405) assert.match(head, /allow: /i);
    });
  }

  it("never sends the response to garbage in place of the response to a waiting call", async () => {
    const call = "POST /Greeter/hang HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n";
    const received = exchangeRaw(harness.server.port, `${call}\u0001\u0002\r\n\r\n`);
    await until(() => harness.engine.listenerCount === 1);
    await harness.engine.propose({ kind: "kill", id: harness.lastInvoked() });
    assert.equal(parseResponses(await received)[0]?.status, 409);
  });
});
