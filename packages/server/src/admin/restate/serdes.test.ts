import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { HoldfastError, type RestateProtocolSupport } from "@holdfast/protocol";

import type { HarnessResponse } from "../../ingress/testing/ingress-harness.ts";
import { manifestOf } from "../../runtime/engine/testing/fake-engine.ts";
import type { BufferedEndpointResponse } from "../../runtime/invoker/restate/buffered-request.ts";
import { AdminHarness } from "../testing/admin-harness.ts";

const restate: RestateProtocolSupport = {
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  mode: "bidirectional",
  http: "2",
};
const BYTES = { "content-type": "application/x-of-its-own" };
const JSON_TYPE = { "content-type": "application/json" };

let harness: AdminHarness;
let older: string;
let newer: string;
before(async () => {
  harness = await AdminHarness.start();
  const services = [{ name: "Theirs", kind: "service", handlers: [{ name: "a", kind: "plain" }] }] as const;
  const manifest = { ...manifestOf(services), wires: ["restate"], restate } as const;
  const register = async (uri: string): Promise<string> => {
    harness.engine.endpoints.set(uri, manifest);
    return (await harness.send("POST", "/deployments", { uri })).json.id;
  };
  older = await register("http://localhost:8001");
  newer = await register("http://localhost:8002");
});
after(() => harness.close());

function convert(path: string, response: Partial<BufferedEndpointResponse> = {}): Promise<HarnessResponse> {
  harness.engine.asked.length = 0;
  harness.engine.answerAsked = () =>
    Promise.resolve({ status: 200, headers: {}, body: Buffer.from("{}"), ...response });
  return harness.send("POST", `/internal/services/${path}`, { n: 1 });
}

describe("a value of a handler that uses Restate's SDK", () => {
  it("is converted by the service's newest deployment, or by the requested one", async () => {
    for (const [query, id] of [
      ["", newer],
      [`?deployment=${older}`, older],
    ] as const) {
      const response = await convert(`Theirs/serdes/encode/a/input${query}`, { headers: BYTES });
      assert.equal(response.status, 200, response.text);
      assert.deepEqual(
        harness.engine.asked.map(([asked, path, body]) => [asked, path, Buffer.from(body).toString()]),
        [[id, "/serdes/Theirs/encode/a/input", '{"n":1}']],
      );
    }
  });

  it("can be converted under every API version, and with names that need URL escaping", async () => {
    harness.engine.asked.length = 0;
    for (const prefix of ["", "/v2", "/v3", "/v4"])
      await harness.send("POST", `${prefix}/internal/services/Theirs/serdes/decode/a%20b/%3F`, {});
    const paths = new Set(harness.engine.asked.map(([, path]) => path));
    assert.deepEqual([harness.engine.asked.length, [...paths]], [4, ["/serdes/Theirs/decode/a%20b/%3F"]]);
  });

  it("is never returned with a content type that a browser would render", async () => {
    const page = { headers: { "content-type": "text/html" } };
    const types = [
      [await convert("Theirs/serdes/encode/a", page), "application/octet-stream"],
      [await convert("Theirs/serdes/encode/a", { headers: JSON_TYPE }), "application/json"],
      [await convert("Theirs/serdes/decode/a", page), "application/json"],
    ] as const;
    for (const [response, type] of types) {
      assert.equal(response.headers.get("content-type"), type);
      assert.equal(response.headers.get("x-content-type-options"), "nosniff");
    }
  });

  const rejected: ReadonlyArray<
    readonly [what: string, path: string, sdk: number, status: number, message: RegExp]
  > = [
    ["a serde that the SDK does not know", "Theirs/serdes/encode/x", 404, 500, /no serde "Theirs\/x"/],
    ["what the serde does not take", "Theirs/serdes/decode/x", 422, 422, /"Theirs\/x" cannot decode this/],
    ["an engine that the SDK does not know", "Theirs/serdes/decode/x", 401, 500, /responded with status 401/],
    ["another direction", "Theirs/serdes/guess/x", 200, 400, /must be encode or decode/],
    ["a path that leads elsewhere", "Theirs/serdes/decode/%2F..%2Fx", 200, 400, /is not a valid serde name/],
    ["no name", "Theirs/serdes/decode/a//b", 200, 400, /is not a valid serde name/],
    ["an unknown service", "Nobodys/serdes/decode/x", 200, 404, /"Nobodys" is not registered/],
    ["an unknown deployment", "Theirs/serdes/decode/x?deployment=dp_0", 200, 404, /"dp_0" does not exist/],
    ["a service of ours", "Counter/serdes/decode/x", 200, 501, /do not use a Restate SDK/],
  ];
  for (const [what, path, sdk, status, message] of rejected) {
    it(`is rejected for ${what}`, async () => {
      const response = await convert(path, { status: sdk, body: Buffer.from("<secret>") });
      assert.equal(response.status, status, response.text);
      assert.match(response.json.message, message);
      assert.doesNotMatch(response.text, /secret/);
    });
  }

  it("is rejected if the deployment does not respond", async () => {
    harness.engine.answerAsked = () =>
      Promise.reject(
        new HoldfastError("deployment-unreachable", { url: "http://h", reason: "nobody is there" }),
      );
    const response = await harness.send("POST", "/internal/services/Theirs/serdes/decode/x", {});
    assert.deepEqual([response.status, response.json.restate_code], [500, "META0003"]);
    assert.match(response.json.message, /nobody is there/);
  });
});
