import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";

import { HoldfastError, MessageType } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { DEPLOYMENT } from "../../ingress/testing/ingress-harness.ts";
import { value } from "../../runtime/engine/testing/fake-engine.ts";
import { AdminHarness } from "../testing/admin-harness.ts";

let harness: AdminHarness;
const ids: Record<string, string> = {};
const UNKNOWN = `inv_1${"0".repeat(33)}`;
const STATES = ["completed", "running", "queued", "scheduled", "paused", "workflow"];

before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

/** Call this in each suite. Hooks outside a suite would apply to the tests of every file. */
function freshForEachTest(): void {
  beforeEach(async () => {
    const key = `k${Math.random()}`;
    harness.engine.handlers.delete("Counter/add");
    ids["completed"] = await harness.invoke({ service: "Greeter", handler: "echo" });
    ids["running"] = await harness.invoke({ service: "Counter", handler: "add", key });
    ids["queued"] = await harness.invoke({ service: "Counter", handler: "add", key });
    ids["scheduled"] = await harness.invoke(
      { service: "Greeter", handler: "echo" },
      { startAt: harness.engine.time + 60_000 },
    );
    ids["paused"] = await harness.invoke({ service: "Greeter", handler: "hang" });
    await harness.engine.propose({ kind: "pause", id: ids["paused"] });
    ids["workflow"] = await harness.invoke({ service: "Deploy", handler: "run", key });
    await harness.engine.propose({ kind: "kill", id: ids["workflow"] });
  });
}

const idOf = (state: string): string => ids[state] ?? UNKNOWN;
const statusOf = (id: string): string | undefined => harness.engine.tables.invocations.get(id)?.status;

describe("changing an invocation", () => {
  freshForEachTest();
  /**
   * The expected statuses for an invocation that is completed, running, queued, scheduled, paused, a killed workflow, or
   * unknown.
   */
  const table: ReadonlyArray<readonly [path: string, statuses: readonly number[]]> = [
    ["PATCH {id}/cancel", [409, 202, 200, 200, 202, 409, 404]],
    ["PATCH {id}/kill", [409, 200, 200, 200, 200, 409, 404]],
    ["PATCH {id}/pause", [409, 202, 409, 409, 200, 409, 404]],
    ["PATCH {id}/resume", [409, 200, 425, 425, 200, 409, 404]],
    ["PATCH {id}/resume?deployment=latest", [409, 200, 425, 425, 200, 409, 404]],
    ["PATCH {id}/purge", [200, 409, 409, 409, 409, 200, 404]],
    ["PATCH {id}/purge-journal", [200, 409, 409, 409, 409, 200, 404]],
    ["PATCH {id}/restart-as-new", [200, 409, 425, 425, 409, 200, 404]],
    ["DELETE {id}", [409, 202, 202, 202, 202, 409, 404]],
    ["DELETE {id}?mode=Kill", [409, 202, 202, 202, 202, 409, 404]],
    ["DELETE {id}?mode=Purge", [202, 409, 409, 409, 409, 202, 404]],
  ];
  for (const [request, statuses] of table) {
    for (const [index, state] of [...STATES, "unknown"].entries()) {
      it(`${request} for an invocation that is ${state}: ${statuses[index]}`, async () => {
        const [method = "", path = ""] = request.split(" ");
        const response = await harness.send(method, `/v3/invocations/${path.replace("{id}", idOf(state))}`);
        assert.equal(response.status, statuses[index], response.text);
        if (response.status < 300 && !path.includes("restart")) assert.equal(response.text, "");
        if (response.status >= 300) assert.deepEqual(Object.keys(response.json), ["message", "restate_code"]);
      });
    }
  }

  it("applies the requested change", async () => {
    await harness.send("PATCH", `/v3/invocations/${idOf("running")}/kill`);
    assert.equal(statusOf(idOf("running")), "completed");
    await harness.send("PATCH", `/invocations/${idOf("paused")}/resume?deployment=${DEPLOYMENT}`);
    assert.equal(statusOf(idOf("paused")), "running");
    await harness.send("PATCH", `/invocations/${idOf("completed")}/purge-journal`);
    assert.equal(harness.engine.tables.invocations.get(idOf("completed"))?.journalLength, 0);
    const gone = await harness.send("PATCH", `/invocations/${idOf("completed")}/restart-as-new`);
    assert.deepEqual([gone.status, gone.json.restate_code], [410, null]);
    await harness.send("DELETE", `/invocations/${idOf("completed")}?mode=Purge`);
    assert.equal(statusOf(idOf("completed")), undefined);
  });

  const rejections: ReadonlyArray<readonly [string, string, number]> = [
    ["PATCH /v3/invocations/nonsense/kill", "an id that is none", 400],
    ["DELETE /v3/invocations/nonsense", "an id that is none", 400],
    ["DELETE /v3/invocations/{running}?mode=Explode", "a mode that is none", 400],
    ["PATCH /v3/invocations/{paused}/resume?deployment=nonsense", "a deployment that is none", 404],
    ["PATCH /v3/invocations/{completed}/restart-as-new?from=x", "an entry that is not a number", 400],
    ["PATCH /v3/invocations/{completed}/restart-as-new?from=99", "an entry behind the end", 400],
    ["PATCH /v3/invocations/{completed}/explode", "a change that is none", 404],
  ];
  for (const [request, what, status] of rejections) {
    it(`is rejected for ${what}: ${request} ${status}`, async () => {
      const [method = "", path = ""] = request.split(" ");
      const response = await harness.send(
        method,
        path.replace(/\{(\w+)\}/, (_, state: string) => idOf(state)),
      );
      assert.equal(response.status, status, response.text);
      assert.equal(response.json.restate_code, null);
    });
  }
});

describe("restarting as new", () => {
  freshForEachTest();

  it("accepts the deployment as spelled by both generations of Restate's clients", async () => {
    for (const deployment of ["keep", "Keep", "latest", "Latest", DEPLOYMENT]) {
      const id = idOf("completed");
      const response = await harness.send(
        "PATCH",
        `/v5/invocations/${id}/restart-as-new?deployment=${deployment}`,
      );
      assert.equal(response.status, 200, response.text);
    }
  });

  it("keeps the journal up to an entry, whether that is a command or a completion", async () => {
    const id = await harness.invoke({ service: "Greeter", handler: "hang" });
    await until(() => statusOf(id) === "running");
    harness.engine.send(id, 1, [
      { type: MessageType.Run, completionId: 1, name: "build" },
      { type: MessageType.ProposeRunCompletion, completionId: 1, result: value("i1") },
      { type: MessageType.Run, completionId: 2, name: "migrate" },
    ]);
    await harness.engine.propose({ kind: "kill", id });
    for (const [from, entries] of [
      [0, 1],
      [1, 3],
      [2, 3],
      // A step that has no result is executed again.
      [3, 4],
    ] as const) {
      const response = await harness.send(
        "PATCH",
        `/v3/invocations/${id}/restart-as-new?from=${from}&deployment=keep`,
      );
      assert.equal(response.status, 200, response.text);
      const restarted = harness.engine.tables.invocations.get(response.json.new_invocation_id);
      assert.deepEqual([restarted?.source, restarted?.journalLength], [{ kind: "restart", id }, entries]);
    }
  });
});

describe("changing many invocations", () => {
  freshForEachTest();
  const batch = (change: string, body: unknown) =>
    harness.send("POST", `/internal/invocations_batch_operations/${change}`, body);

  it("reports the result for each invocation", async () => {
    const asked = [idOf("running"), idOf("queued"), idOf("completed"), UNKNOWN, "nonsense"];
    const { status, json } = await batch("kill", { invocation_ids: asked });
    assert.equal(status, 200);
    assert.deepEqual(json.succeeded, [idOf("running"), idOf("queued")]);
    assert.deepEqual(
      json.failed.map((each: { invocation_id: string }) => each.invocation_id),
      [idOf("completed"), UNKNOWN, "nonsense"],
    );
    for (const { error } of json.failed) assert.match(error, /\w+/);
  });

  for (const change of ["cancel", "pause", "resume", "purge", "purge-journal", "restart-as-new"]) {
    it(`supports ${change}`, async () => {
      const state = { purge: "completed", "purge-journal": "completed", "restart-as-new": "completed" }[
        change
      ];
      const id = idOf(state ?? (change === "resume" ? "paused" : "running"));
      const { json } = await batch(change, { invocation_ids: [id] });
      assert.deepEqual(json.failed, []);
      assert.equal(json.succeeded.length, 1);
      if (change === "restart-as-new") assert.equal(json.succeeded[0].old_invocation_id, id);
      else assert.deepEqual(json.succeeded, [id]);
    });
  }

  /** Starts an invocation that calls another and waits for it. */
  async function calling(): Promise<readonly [caller: string, callee: string]> {
    const caller = await harness.invoke({ service: "Greeter", handler: "hang" });
    await until(() => statusOf(caller) === "running");
    const callee = { service: "Greeter", handler: "hang", key: "", parameter: value(1).value, headers: [] };
    const ids = { invocationIdCompletionId: 1, completionId: 2 };
    harness.engine.send(caller, 1, [{ type: MessageType.Call, ...callee, ...ids }]);
    return [caller, harness.engine.tables.invocations.get(caller)?.open.get(2)?.detail ?? assert.fail()];
  }

  it("does not restart a callee together with a caller that calls it again, or any invocation twice", async () => {
    const [caller, callee] = await calling();
    const failure = { code: 500, message: "payments are down" };
    for (const id of [callee, caller])
      harness.engine.send(id, 1, [
        { type: MessageType.Output, result: { kind: "failure", failure } },
        { type: MessageType.End },
      ]);
    const first = (await batch("restart-as-new", { invocation_ids: [callee, caller] })).json;
    assert.deepEqual(
      first.succeeded.map((each: { old_invocation_id: string }) => each.old_invocation_id),
      [caller],
    );
    assert.equal(first.failed[0].invocation_id, callee);
    assert.match(first.failed[0].error, new RegExp(`its upstream caller ${caller} is also selected`));

    const second = (await batch("restart-as-new", { invocation_ids: [caller, callee] })).json;
    assert.deepEqual([second.succeeded.length, second.failed.length], [0, 2]);
    const alone = await harness.send("PATCH", `/invocations/${callee}/restart-as-new`);
    assert.equal(alone.status, 200, alone.text);
  });

  it("restarts an invocation once for two concurrent batches", async (t) => {
    const { engine } = harness;
    const submit = engine.submit.bind(engine);
    const queued: Array<Parameters<typeof submit>> = [];
    const backpressure = t.mock.method(engine, "submit", (...proposal) => void queued.push(proposal));
    const batches = [1, 2].map(() => batch("restart-as-new", { invocation_ids: [idOf("completed")] }));
    await until(() => queued.length === 2);
    backpressure.mock.restore();
    for (const proposal of queued) submit(...proposal);
    const results = (await Promise.all(batches)).map(({ json }) => json);
    assert.equal(results.flatMap(({ succeeded }) => succeeded).length, 1);
    assert.match(results.flatMap(({ failed }) => failed)[0].error, /^Skipped .* already restarted as/);
  });

  it("cancels a callee only once if it is cancelled together with its caller", async () => {
    const both = await calling();
    const { json } = await batch("cancel", { invocation_ids: both });
    assert.deepEqual(json, { succeeded: both, failed: [] });
    for (const id of both) {
      const row = harness.engine.tables.invocations.get(id) ?? assert.fail();
      const signals = harness.engine.tables.journal(row).filter(({ type }) => type === MessageType.Signal);
      assert.equal(signals.length, 1);
    }
  });

  it("rejects more than a thousand ids, unknown changes and malformed bodies", async () => {
    const many = Array.from({ length: 1_001 }, () => UNKNOWN);
    assert.equal((await batch("kill", { invocation_ids: many })).status, 400);
    assert.equal((await batch("explode", { invocation_ids: [] })).status, 404);
    assert.equal((await batch("kill", {})).status, 422);
    assert.equal((await batch("kill", { invocation_ids: [7] })).status, 422);
    const some = await batch("kill", { invocation_ids: many.slice(1) });
    assert.deepEqual([some.status, some.json.failed.length], [200, 1_000]);
  });

  it("fails as a whole on a server error", async () => {
    harness.engine.refusal = new HoldfastError("disk-full", {});
    const response = await batch("kill", { invocation_ids: [idOf("running")] });
    harness.engine.refusal = undefined;
    assert.deepEqual([response.status, response.json.restate_code], [507, null]);
  });
});
