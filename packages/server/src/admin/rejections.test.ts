import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import {
  assertProblem,
  DEPLOYMENT,
  manifest,
  type HarnessRequest,
} from "../ingress/testing/ingress-harness.ts";
import { manifestOf } from "../runtime/engine/testing/fake-engine.ts";
import { AdminHarness } from "./testing/admin-harness.ts";

let harness: AdminHarness;
/** The ids of four invocations: completed, running, queued after the running one, and scheduled. */
const ids: Record<string, string> = {};
const UNKNOWN = `inv_1${"0".repeat(33)}`;

before(async () => {
  harness = await AdminHarness.start();
  ids["completed"] = await harness.invoke({ service: "Greeter", handler: "echo" });
  harness.engine.handlers.delete("Counter/add");
  ids["running"] = await harness.invoke({ service: "Counter", handler: "add", key: "k" });
  ids["queued"] = await harness.invoke({ service: "Counter", handler: "add", key: "k" });
  ids["scheduled"] = await harness.invoke(
    { service: "Greeter", handler: "echo" },
    { startAt: harness.engine.time + 60_000 },
  );
  ids["workflow"] = await harness.invoke({ service: "Deploy", handler: "run", key: "w" });
  await harness.engine.propose({ kind: "kill", id: ids["workflow"] });
  harness.engine.endpoints.set("http://localhost:9081", manifest);
  harness.engine.endpoints.set(
    "http://localhost:9082",
    manifestOf([{ name: "Counter", kind: "service", handlers: [{ name: "add", kind: "plain" }] }]),
  );
  harness.engine.endpoints.set(
    "http://localhost:9083",
    manifestOf([{ name: "Counter", kind: "object", handlers: [{ name: "add", kind: "exclusive" }] }]),
  );
  harness.engine.endpoints.set("http://localhost:9080", manifestOf([]));
});
after(() => harness.close());

function withIds(path: string): string {
  return path.replace(/\{(\w+)\}/, (_, name: string) => ids[name] ?? UNKNOWN);
}

describe("the admin API rejects invalid requests in one format", () => {
  const text = (body: string, type = "application/json"): HarnessRequest => ({
    body,
    headers: { "content-type": type },
  });
  const json = (value: unknown): HarnessRequest => ({ json: value });
  type Row = readonly [what: string, request: string, init?: HarnessRequest];
  const rejected: Readonly<Record<string, readonly Row[]>> = {
    "400 body-invalid-json": [["broken JSON", "POST /deployments", text("{")]],
    "400 delay-invalid": [
      ["reschedule by no duration", "PATCH /invocations/{scheduled}/reschedule", json({ delay: "soon" })],
      [
        "reschedule beyond all dates",
        "PATCH /invocations/{scheduled}/reschedule",
        json({ delay: "9007199254740991ms" }),
      ],
    ],
    "400 deployment-id-invalid": [["a bad deployment id", "GET /deployments/banana"]],
    "400 invocation-id-invalid": [
      ["a bad invocation id", "GET /invocations/banana"],
      ["a broken invocation id", "GET /invocations/inv_1~"],
      ["cancel of a bad id", "PATCH /invocations/banana/cancel"],
    ],
    "400 key-missing": [["state under an empty key", "GET /services/Counter/state//"]],
    "400 limit-exceeded": [["a page that is too long", "GET /invocations?limit=100000"]],
    "400 request-invalid": [
      [
        "a bulk action of what is for one",
        "POST /invocations/bulk",
        json({ action: "complete-step", filter: { service: "x" }, value: 1 }),
      ],
      ["an unknown query parameter", "GET /invocations?stauts=running"],
      ["a URL that is none", "POST /deployments", json({ url: "localhost" })],
      ["a URL of another kind", "POST /deployments", json({ url: "foo://bar" })],
      ["a URL with a password", "POST /deployments", json({ url: "http://u:p@h" })],
      ["no URL", "POST /deployments", json({})],
      ["JSON that is not an object", "POST /deployments", json([])],
      ["a field that is misspelt", "POST /deployments", json({ urll: "http://h" })],
      ["a field of the wrong type", "POST /deployments", json({ url: "http://h", force: "yes" })],
      ["a key that is there twice", "POST /deployments", text('{"url":"http://a","url":"http://b"}')],
      ["__proto__", "POST /deployments", text('{"url":"http://a","metadata":{"__proto__":"x"}}')],
      [
        "JSON that is nested too deeply",
        "POST /deployments",
        text(`{"metadata":${"[".repeat(100)}${"]".repeat(100)}}`),
      ],
      [
        "a header that cannot be sent",
        "POST /deployments",
        json({ url: "http://h", additionalHeaders: { "x-a": "a\r\nb" } }),
      ],
      [
        "a header about the connection",
        "POST /deployments",
        json({ url: "http://h", additionalHeaders: { "Content-Length": "3" } }),
      ],
      ["a bad value for force", `DELETE /deployments/${DEPLOYMENT}?force=maybe`],
      [
        "restart with a result and another place",
        "PATCH /invocations/{completed}/restart",
        json({ fromCommand: 1, result: { command: 1, value: null } }),
      ],
      [
        "restart with a result of no command",
        "PATCH /invocations/{completed}/restart",
        json({ result: { value: 1 } }),
      ],
      [
        "restart with a result that JSON cannot write",
        "PATCH /invocations/{completed}/restart",
        text('{"result":{"command":1,"value":[1e999]}}'),
      ],
      ["restart from no number", "PATCH /invocations/{completed}/restart", json({ fromCommand: "abc" })],
      ["reschedule to no time", "PATCH /invocations/{scheduled}/reschedule", json({ at: "soon" })],
      [
        "reschedule with both",
        "PATCH /invocations/{scheduled}/reschedule",
        json({ delay: "1h", at: "2031-01-01" }),
      ],
      ["a field that the action does not know", "PATCH /invocations/{running}/cancel", json({ force: true })],
      ["a status that is none", "GET /invocations?status=runing"],
      ["a cursor of someone else", "GET /invocations?cursor=abc"],
      ["a bulk action without filter", "POST /invocations/bulk", json({ action: "cancel" })],
      [
        "a bulk action with an empty filter",
        "POST /invocations/bulk",
        json({ action: "cancel", filter: {} }),
      ],
      [
        "a bulk action with a misspelt filter",
        "POST /invocations/bulk",
        json({ action: "cancel", filter: { servce: "x" } }),
      ],
      [
        "a bulk action with a field of another",
        "POST /invocations/bulk",
        json({ action: "cancel", filter: { service: "x" }, fromCommand: 1 }),
      ],
      [
        "state with a version that the log cannot hold",
        "PUT /services/Counter/state/untouched",
        json({ expectedVersion: Number.MAX_SAFE_INTEGER, entries: {} }),
      ],
      ["state without entries", "PUT /services/Counter/state/k", json({})],
      ["a state change that changes nothing", "PATCH /services/Counter/state/k", json({})],
    ],
    "400 restart-point-invalid": [
      [
        "restart from a failed step, without a failure",
        "PATCH /invocations/{completed}/restart",
        json({ fromCommand: "failed" }),
      ],
      ["restart behind the end", "PATCH /invocations/{completed}/restart", json({ fromCommand: 99 })],
    ],
    "400 state-not-allowed": [["state of a plain service", "GET /services/Greeter/state/k"]],
    "403 origin-not-allowed": [
      ["another site's page", "GET /version", { headers: { origin: "http://evil.example" } }],
      ["another site's form", "POST /deployments", { headers: { "sec-fetch-site": "cross-site" } }],
    ],
    "404 bulk-action-not-found": [["an unknown bulk action", "GET /invocations/bulk/bulk_x"]],
    "404 deployment-not-found": [
      ["an unknown deployment", "DELETE /deployments/dp_1zzzz?force=true"],
      [
        "restart on an unknown deployment",
        "PATCH /invocations/{completed}/restart",
        json({ deployment: "dp_1x" }),
      ],
    ],
    "404 invocation-not-found": [
      ["an unknown invocation", `GET /invocations/${UNKNOWN}`],
      ["cancel of an unknown one", `PATCH /invocations/${UNKNOWN}/cancel`],
    ],
    "404 not-found": [
      ["an unknown path", "GET /nonsense"],
      ["an action that is none", "PATCH /invocations/{running}/cancle"],
    ],
    "404 promise-not-found": [
      ["promises of a plain service", "GET /services/Greeter/promises/k"],
      ["an undeclared promise", "GET /services/Deploy/promises/w/aproval"],
    ],
    "404 service-not-found": [
      ["an unknown service", "GET /services/Nobody"],
      ["state of an unknown service", "GET /services/Nobody/state/k"],
    ],
    "404 workflow-not-found": [
      ["promises of a workflow that nothing is known of", "GET /services/Deploy/promises/never"],
    ],
    "405 method-not-allowed": [["a method that is not there", "PUT /deployments"]],
    "409 breaking-change": [
      ["a service that changes its kind", "POST /deployments", json({ url: "http://localhost:9082" })],
      ["a handler that disappears", "POST /deployments", json({ url: "http://localhost:9083" })],
    ],
    "409 deployment-changed": [
      ["another manifest at a known URL", "POST /deployments", json({ url: "http://localhost:9080" })],
    ],
    "409 deployment-in-use": [["a deployment that is in use", `DELETE /deployments/${DEPLOYMENT}`]],
    "409 invocation-completed": [
      ["cancel of a completed one", "PATCH /invocations/{completed}/cancel"],
      ["kill of a completed one", "POST /invocations/{completed}/kill", { json: {} }],
      ["pause of a completed one", "PATCH /invocations/{completed}/pause"],
      ["resume of a completed one", "PATCH /invocations/{completed}/resume"],
    ],
    "409 invocation-not-completed": [
      ["purge of a live one", "PATCH /invocations/{running}/purge"],
      ["restart of a live one", "PATCH /invocations/{running}/restart"],
    ],
    "409 invocation-not-scheduled": [
      ["reschedule of a running one", "PATCH /invocations/{running}/reschedule", json({ delay: "1h" })],
    ],
    "409 state-version-conflict": [
      [
        "state with the wrong version",
        "PUT /services/Counter/state/untouched",
        json({ expectedVersion: 7, entries: {} }),
      ],
    ],
    "409 workflow-completed": [
      ["a promise after the end", "POST /services/Deploy/promises/w/approval/resolve", json({ by: "me" })],
    ],
    "413 body-too-large": [
      ["a body beyond the limit", "POST /deployments", json({ url: "x".repeat(70_000) })],
    ],
    "415 media-type-unsupported": [
      ["a body without content type", "POST /deployments", { body: new Blob(["{}"]) }],
      ["a body that is a form", "POST /deployments", text("url=x", "application/x-www-form-urlencoded")],
    ],
    "422 deployment-unreachable": [
      ["a deployment that cannot be reached", "POST /deployments", json({ url: "http://localhost:1" })],
    ],
    "425 invocation-not-started": [
      ["pause of one that waits for its turn", "PATCH /invocations/{queued}/pause"],
      ["resume of one that has not started", "PATCH /invocations/{scheduled}/resume"],
      ["restart of one that has not started", "PATCH /invocations/{scheduled}/restart"],
    ],
  };

  for (const [problem, rows] of Object.entries(rejected)) {
    const [status, error = ""] = problem.split(" ");
    for (const [what, request, init] of rows) {
      it(`${what}: ${problem}`, async () => {
        const [method = "", path = ""] = request.split(" ");
        const response = await harness.send(method, withIds(path), undefined, init);
        assertProblem(response, Number(status), error, "admin");
        if (status === "405") assert.ok(response.headers.get("allow"));
      });
    }
  }

  it("suggests the closest valid name", async () => {
    const field = await harness.send("POST", "/deployments", { urll: "http://h" });
    assert.match(field.json.message, /unknown field "urll"; did you mean "url"\?/);
    const action = await harness.send("PATCH", `/invocations/${ids["running"]}/cancle`);
    assert.match(action.json.hint, /Did you mean "cancel"\?/);
    assert.match((await harness.get("/invocations?stauts=x")).json.message, /did you mean "status"\?/);
    assert.match((await harness.get("/invocations?status=runing")).json.message, /did you mean "running"\?/);
  });
});

describe("the admin API with a token", () => {
  it("rejects every request without the token", async () => {
    const other = await AdminHarness.start({ token: "s3cret" });
    assertProblem(await other.get("/version"), 401, "unauthorized", "admin");
    for (const authorization of ["Bearer wrong", "Basic s3cret", "Bearer ", "s3cret"]) {
      const response = await other.get("/version", { headers: { authorization } });
      assertProblem(response, 401, "unauthorized", "admin");
      assert.equal(response.headers.get("www-authenticate"), "Bearer");
    }
    assert.equal((await other.get("/version", { headers: { authorization: "Bearer s3cret" } })).status, 200);
    await other.close();
  });
});
