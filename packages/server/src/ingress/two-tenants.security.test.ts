/** Tests that two tenants on one server, Ada and Bob, are isolated even if one knows the other's IDs. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, describe, it } from "node:test";

import { createAuthentication } from "../hosts/standalone/authentication-settings.ts";
import { loadConfig } from "../hosts/standalone/config.ts";
import { assertProblem, IngressHarness, type HarnessResponse } from "./testing/ingress-harness.ts";

let harness: IngressHarness;

before(async () => {
  const tokens = ["ada", "bob"].map(
    (name) => `${name}=${createHash("sha256").update(`of-${name}`).digest("hex")}`,
  );
  const { values } = loadConfig({ arguments: { "ingress.auth": "token", "ingress.tokens": tokens } });
  harness = await IngressHarness.start((engine) => ({
    authenticate: createAuthentication(
      values,
      { now: () => engine.now(), elapsed: () => engine.now() },
      () => {},
    ),
  }));
});
after(() => harness.close());

type TenantRequest = {
  readonly method?: string;
  readonly json?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
};

function caller(name: string) {
  return (path: string, init: TenantRequest = {}): Promise<HarnessResponse> =>
    harness.request(path, { ...init, headers: { authorization: `Bearer of-${name}`, ...init.headers } });
}

const ada = caller("ada");
const bob = caller("bob");
const newId = (handler = "greet"): string =>
  harness.engine.invocationIdFor({ service: "Greeter", handler, key: "", isRun: false });
const idOf = (response: HarnessResponse): string => response.headers.get("x-restate-id") ?? "";
/** Returns an error response with the values from the request masked. */
const said = (response: HarnessResponse, ...input: string[]): string =>
  input.reduce((text, each) => text.replaceAll(each, "…"), `${response.status} ${response.text}`);

describe("an idempotency key", () => {
  it("is scoped to its caller, so the same key from another caller is a separate call", async () => {
    const headers = { "idempotency-key": "order-1" };
    const first = await ada("/Greeter/greet", { json: { name: "Ada" }, headers });
    // Use a different body. If the key were shared, this would be a conflict and reveal that the key was used.
    const second = await bob("/Greeter/greet", { json: { name: "Bob" }, headers });
    assert.deepEqual([first.json, second.json], ["hello Ada", "hello Bob"]);
    assert.notEqual(idOf(first), idOf(second));
    const again = await ada("/Greeter/greet", { json: { name: "Ada" }, headers });
    assert.equal(idOf(again), idOf(first));
  });

  it("retrieves only its own caller's result", async () => {
    const headers = { "idempotency-key": "order-2" };
    await ada("/Greeter/greet", { json: { name: "Ada" }, headers });
    const path = "/restate/invocation/Greeter/greet/order-2/output";
    assert.equal((await ada(path, { method: "GET" })).json, "hello Ada");
    assertProblem(await bob(path, { method: "GET" }), 404, "invocation-not-found");
    const target = {
      target: "idempotentInvocation",
      service: "Greeter",
      handler: "greet",
      idempotencyKey: "order-2",
    };
    const ids = await Promise.all([ada, bob].map((each) => each("/restate/lookup", { json: target })));
    assert.notEqual(ids[0]?.json.invocationId, ids[1]?.json.invocationId);
  });

  it("with commas cannot be crafted to collide with another caller's key", () => {
    const id = (
      principal: string | undefined,
      service: string,
      key: string,
      handler: string,
      idempotencyKey: string,
    ) => harness.engine.invocationIdFor({ principal, service, key, handler, idempotencyKey, isRun: false });
    const ids = [
      id("a", "S", "k", "h", "x"),
      id("a,S", "k", "h", "x", "x"),
      id("a%2CS", "k", "h", "x", "x"),
      id(undefined, "a", "S", "h", "k,h,x"),
      id(undefined, "S", "k", "h", "x"),
    ];
    assert.equal(new Set(ids).size, ids.length);
  });
});

describe("an invocation ID", () => {
  it("is not enough to read the result, and an unknown ID gets the same error", async () => {
    const id = idOf(await ada("/Greeter/greet", { json: { name: "Ada" } }));
    const hanging = (await ada("/Greeter/hang/send", { json: 1 })).json.invocationId as string;
    const unknown = newId();
    for (const path of [
      "/restate/invocation/ID/output",
      "/restate/output/ID",
      "/restate/invocation/ID/attach",
      "/restate/attach/ID",
      "/restate/status/ID",
    ]) {
      const told = await Promise.all(
        [id, hanging, unknown].map(async (each) =>
          said(await bob(path.replace("ID", each), { method: "GET" }), each),
        ),
      );
      assert.equal(new Set(told).size, 1, told.join("\n"));
      assert.match(told[0] ?? "", /^404 /);
    }
    assert.equal((await ada(`/restate/output/${id}`, { method: "GET" })).json, "hello Ada");
    assertProblem(await ada(`/restate/output/${hanging}`, { method: "GET" }), 470, "output-not-ready");
  });

  it("of a nested call also belongs to the original caller", async () => {
    const parent = (await ada("/Greeter/hang/send", { json: 1 })).json.invocationId as string;
    const child = newId();
    const record = harness.engine.proposed.findLast(({ kind }) => kind === "invoke");
    assert.ok(record?.kind === "invoke");
    await harness.engine.propose({ ...record, id: child, source: { kind: "invocation", id: parent } });
    assertProblem(await ada(`/restate/output/${child}`, { method: "GET" }), 470, "output-not-ready");
    assertProblem(await bob(`/restate/output/${child}`, { method: "GET" }), 404, "invocation-not-found");
    const orphan = newId();
    await harness.engine.propose({ ...record, id: orphan, source: { kind: "invocation", id: "inv_gone" } });
    assertProblem(await ada(`/restate/output/${orphan}`, { method: "GET" }), 404, "invocation-not-found");
  });

  it("from before authentication was enabled, or of a private handler, belongs to no caller", async () => {
    const record = harness.engine.proposed.findLast(({ kind }) => kind === "invoke");
    assert.ok(record?.kind === "invoke");
    const nameless = newId();
    await harness.engine.propose({ ...record, id: nameless, source: { kind: "ingress", id: "" } });
    const hidden = newId("hidden");
    const target = { service: "Greeter", handler: "hidden", key: "", kind: "plain" } as const;
    await harness.engine.propose({ ...record, id: hidden, target, source: { kind: "ingress", id: "ada" } });
    for (const id of [nameless, hidden]) {
      assertProblem(await ada(`/restate/output/${id}`, { method: "GET" }), 404, "invocation-not-found");
    }
  });

  it("of a workflow belongs to every caller that may call the workflow, like its key", async () => {
    const { json } = await ada("/Deploy/shared-run/run/send", { json: {} });
    for (const path of [
      `/restate/output/${json.invocationId}`,
      "/restate/workflow/Deploy/shared-run/output",
    ]) {
      assertProblem(await bob(path, { method: "GET" }), 470, "output-not-ready");
    }
  });
});

describe("a private target", () => {
  const pairs: ReadonlyArray<readonly [what: string, hidden: string, absent: string]> = [
    ["a service", "/Secret/run", "/Absent/run"],
    ["a service, with a key", "/Secret/key/run", "/Absent/key/run"],
    ["a service, by the other path", "/restate/call/Secret/run", "/restate/call/Absent/run"],
    [
      "a service's results",
      "/restate/invocation/Secret/run/k/output",
      "/restate/invocation/Absent/run/k/output",
    ],
    ["a handler", "/Greeter/hidden", "/Greeter/absent"],
    ["a handler, to send", "/Greeter/hidden/send", "/Greeter/absent/send"],
    [
      "a handler's results",
      "/restate/invocation/Greeter/hidden/k/output",
      "/restate/invocation/Greeter/absent/k/output",
    ],
    ["a workflow's promises", "/restate/promises/Secret/k/p", "/restate/promises/Absent/k/p"],
  ];
  for (const [what, hidden, absent] of pairs) {
    it(`(${what}) gets the same error as one that does not exist`, async () => {
      const method = hidden.startsWith("/restate/i") || hidden.startsWith("/restate/p") ? "GET" : "POST";
      const responses = [await ada(hidden, { method }), await ada(absent, { method })];
      const [one, other] = responses.map((response) =>
        said(response, "Secret", "Absent", "hidden", "absent"),
      );
      assert.equal(one, other);
      assert.match(one ?? "", /^404 /);
    });
  }

  it("is neither suggested nor listed", async () => {
    assert.doesNotMatch((await ada("/Secre/run")).text, /Secret/);
    assert.doesNotMatch((await ada("/Greeter/hiden")).text, /"hidden"/);
    assert.doesNotMatch((await ada("/restate/health", { method: "GET" })).text, /Secret/);
  });
});
