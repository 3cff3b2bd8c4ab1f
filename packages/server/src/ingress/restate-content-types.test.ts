/** Tests calls to handlers that use one of Restate's SDKs. Their manifest declares what they accept and return. */

import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { formatAwakeableId, type EndpointManifest, type HandlerManifest } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { manifestOf, type FakeInput } from "../runtime/engine/testing/fake-engine.ts";
import { registration } from "../runtime/processor/testing/partition-harness.ts";
import { assertProblem, IngressHarness } from "./testing/ingress-harness.ts";

const handlers: ReadonlyArray<Pick<HandlerManifest, "name" | "inputRule" | "outputRule">> = [
  { name: "anything" },
  {
    name: "json",
    inputRule: { contentType: "application/json" },
    outputRule: { contentType: "application/json" },
  },
  { name: "required", inputRule: { isRequired: true, contentType: "application/*" } },
  { name: "raw", inputRule: { contentType: "*/*" }, outputRule: { contentType: "application/octet-stream" } },
  { name: "empty", outputRule: { contentType: "text/plain; charset=utf-8", setContentTypeIfEmpty: true } },
  { name: "untold", outputRule: { contentType: "text/plain", setContentTypeIfEmpty: false } },
  { name: "odd", outputRule: { contentType: "text/plain\r\nx-injected: 1" } },
  { name: "hang" },
];

async function register(url: string, manifest: EndpointManifest): Promise<void> {
  const outcome = await harness.engine.propose(registration(harness.engine.deploymentId(), url, manifest));
  assert.ok(outcome.ok);
}

let harness: IngressHarness;
let given: FakeInput | undefined;

before(async () => {
  harness = await IngressHarness.start();
  const manifest = manifestOf(
    [
      {
        name: "Other",
        kind: "service",
        handlers: handlers.map((each) => ({ ...each, kind: "plain" as const })),
      },
    ],
    {
      wires: ["restate"],
      restate: { minProtocolVersion: 5, maxProtocolVersion: 6, mode: "bidirectional", http: "2" },
    },
  );
  await register("http://localhost:9999", manifest);
  for (const { name } of handlers) {
    if (name === "hang") continue;
    harness.engine.handlers.set(`Other/${name}`, (input) => {
      given = input;
      return input.value.length === 0 ? { kind: "void" } : { kind: "value", value: input.value };
    });
  }
});
after(() => harness.close());

const call = (handler: string, contentType: string | undefined, body: BodyInit | null) =>
  harness.request(`/Other/${handler}`, {
    body,
    headers: contentType === undefined ? {} : { "content-type": contentType },
  });

describe("a body", () => {
  /** With a `Blob` that has no type, fetch sends no content type. */
  const bytes = new Blob([Uint8Array.of(0, 255, 7)]);
  const rows: ReadonlyArray<readonly [string, string | undefined, BodyInit | null, number]> = [
    ["anything", undefined, bytes, 200],
    ["anything", "text/plain", "{", 200],
    ["required", "application/json", "{ not looked at", 200],
    ["json", "Application/JSON; charset=utf-8", "1", 200],
    ["json", undefined, null, 200],
    ["json", undefined, bytes, 400],
    ["json", "text/plain", "1", 400],
    ["json", "application/jsonx", "1", 400],
    ["required", undefined, null, 400],
    ["required", "application/x-msgpack", bytes, 200],
    ["required", "text/plain", "x", 400],
    ["raw", "application/octet-stream", bytes, 200],
    ["raw", undefined, null, 200],
  ];
  for (const [handler, contentType, body, status] of rows) {
    const what = body === null ? "nothing" : "something";
    it(`for ${handler} that is ${what} of type ${contentType}: ${status}`, async () => {
      const response = await call(handler, contentType, body);
      if (status === 400) assertProblem(response, 400, "input-refused");
      else assert.equal(response.status, 200, response.text);
    });
  }

  it("arrives byte for byte, with the request path as the first header", async () => {
    const sent = Uint8Array.from({ length: 100 }, (_, index) => (index * 37) % 256);
    const response = await fetch(`${harness.server.url}/Other/raw?a=b`, {
      method: "POST",
      body: sent,
      headers: { "content-type": "application/octet-stream", "x-my-custom-header": "mine" },
    });
    assert.deepEqual(new Uint8Array(await response.arrayBuffer()), sent);
    assert.equal(response.headers.get("content-type"), "application/octet-stream");
    assert.deepEqual(given?.headers[0], ["x-restate-ingress-path", "/Other/raw?a=b"]);
    assert.ok(given.headers.some(([name, value]) => name === "x-my-custom-header" && value === "mine"));
  });
});

describe("an output", () => {
  const rows: ReadonlyArray<readonly [string, string | null, string | null]> = [
    ["anything", null, null],
    ["raw", null, "application/octet-stream"],
    ["empty", "text/plain; charset=utf-8", "text/plain; charset=utf-8"],
    ["untold", null, "text/plain"],
    ["odd", null, null],
  ];
  for (const [handler, whenEmpty, otherwise] of rows) {
    it(`of ${handler} has the type that its handler declares: ${otherwise}`, async () => {
      assert.equal((await call(handler, undefined, null)).headers.get("content-type"), whenEmpty);
      const response = await call(handler, "application/json", "7");
      assert.deepEqual([response.headers.get("content-type"), response.text], [otherwise, "7"]);
      assert.equal(response.headers.get("x-injected"), null);
      assert.equal(response.headers.get("x-content-type-options"), "nosniff");
    });
  }

  it("has the same type for callers that attach, during and after the call", async () => {
    const { json } = await harness.request("/Other/raw/send", {
      body: "r",
      headers: { "content-type": "text/plain", "idempotency-key": "k" },
    });
    const response = await harness.request(`/restate/attach/${json.invocationId}`, { method: "GET" });
    assert.deepEqual(
      [response.headers.get("content-type"), response.text],
      ["application/octet-stream", "r"],
    );
  });
});

it("an awakeable's value and rejection reason are passed on unchanged", async () => {
  const { json } = await harness.request("/Other/hang/send");
  await until(() => harness.engine.tables.invocations.get(json.invocationId)?.status === "running");
  const resolve = formatAwakeableId(json.invocationId, 17);
  const reject = formatAwakeableId(json.invocationId, 18);
  const odd = { body: "{ no json", headers: { "content-type": "application/json" } };
  assert.equal((await harness.request(`/restate/a/${resolve}/resolve`, odd)).status, 202);
  assert.equal((await harness.request(`/restate/a/${reject}/reject`, odd)).status, 202);
  const results = harness.engine.proposed.flatMap((body) => (body.kind === "signal" ? [body.result] : []));
  assert.deepEqual(results, [
    { kind: "value", value: Buffer.from("{ no json") },
    { kind: "failure", failure: { code: 500, message: "{ no json" } },
  ]);
});

it("an awakeable follows the rules of the SDK that created it, even if another SDK now serves its service", async () => {
  const { json } = await harness.request("/Other/hang/send");
  await until(() => harness.engine.tables.invocations.get(json.invocationId)?.status === "running");
  const services = [
    { name: "Other", kind: "service", handlers: handlers.map(({ name }) => ({ name, kind: "plain" })) },
  ] as const;
  await register("http://localhost:9998", manifestOf([...services]));
  const odd = { body: "{ no json", headers: { "content-type": "application/json" } };
  const awakeable = formatAwakeableId(json.invocationId, 17);
  assert.equal((await harness.request(`/restate/a/${awakeable}/resolve`, odd)).status, 202);
  const ours = await harness.request("/Other/hang/send");
  await until(() => harness.engine.tables.invocations.get(ours.json.invocationId)?.status === "running");
  const checked = formatAwakeableId(ours.json.invocationId, 17);
  assertProblem(await harness.request(`/restate/a/${checked}/resolve`, odd), 400, "body-invalid-json");
});
