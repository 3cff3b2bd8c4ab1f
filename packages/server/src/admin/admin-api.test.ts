import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { ErrorBehavior, MessageType, type InvocationDetail } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { assertProblem, DEPLOYMENT } from "../ingress/testing/ingress-harness.ts";
import { manifestOf, value } from "../runtime/engine/testing/fake-engine.ts";
import { AdminHarness } from "./testing/admin-harness.ts";

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

const hang = { service: "Greeter", handler: "hang" } as const;

async function detail(id: string): Promise<InvocationDetail> {
  const { status, json } = await harness.get(`/invocations/${id}`);
  assert.equal(status, 200);
  return json as InvocationDetail;
}

describe("deployments", () => {
  it("are registered once, can be described, and report when they are drained", async () => {
    const url = "http://localhost:7001/base/";
    harness.engine.endpoints.set(
      "http://localhost:7001/base",
      manifestOf([{ name: "Fresh", kind: "service", handlers: [{ name: "a", kind: "plain" }] }]),
    );
    const dry = await harness.send("POST", "/deployments", { url, dryRun: true });
    assert.deepEqual(
      [dry.status, dry.json.created, dry.json.dryRun, dry.json.deployment],
      [200, false, true, undefined],
    );
    assert.equal(dry.json.changes[0].change, "added");
    const first = await harness.send("POST", "/deployments", {
      url,
      additionalHeaders: { "x-secret": "canary" },
    });
    assert.deepEqual([first.status, first.json.created, first.json.deployment.status], [201, true, "active"]);
    assert.deepEqual(first.json.deployment.additionalHeaders, ["x-secret"]);
    assert.doesNotMatch(first.text, /canary/);
    const { id } = first.json.deployment;
    assert.equal(first.headers.get("location"), `/deployments/${id}`);
    const again = await harness.send("POST", "/deployments", { url });
    assert.deepEqual([again.status, again.json.created, again.json.deployment.id], [200, false, id]);

    const running = await harness.invoke({ service: "Fresh", handler: "a" });
    harness.engine.endpoints.set(
      "http://localhost:7002",
      manifestOf([{ name: "Fresh", kind: "service", handlers: [{ name: "b", kind: "plain" }] }]),
    );
    const rejected = await harness.send("POST", "/deployments", { url: "http://localhost:7002" });
    assertProblem(rejected, 409, "breaking-change", "admin");
    assert.deepEqual(rejected.json.details.changes[0].handlersRemoved, ["a"]);
    await harness.send("POST", "/deployments", { url: "http://localhost:7002", breaking: true });
    assert.equal((await harness.get(`/deployments/${id}`)).json.status, "draining");
    assertProblem(await harness.send("DELETE", `/deployments/${id}`), 409, "deployment-in-use", "admin");
    await harness.engine.propose({ kind: "kill", id: running });
    assert.equal((await harness.get(`/deployments/${id.slice(0, 20)}`)).json.status, "drained");
    assert.equal((await harness.send("DELETE", `/deployments/${id}`)).status, 200);
    assertProblem(await harness.get(`/deployments/${id}`), 404, "deployment-not-found", "admin");
  });

  it("route new calls to a new address with the same handlers, and back to an old one only by force", async () => {
    const manifest = manifestOf([
      { name: "Twice", kind: "service", handlers: [{ name: "a", kind: "plain" }] },
    ]);
    const register = async (port, options = {}) => {
      const url = `http://localhost:${port}`;
      harness.engine.endpoints.set(url, manifest);
      const { deployment, changes } = (await harness.send("POST", "/deployments", { url, ...options })).json;
      return { id: deployment.id, ...changes[0] };
    };
    const first = await register(7011);
    const second = await register(7012);
    assert.deepEqual([second.change, second.revision], ["updated", 2]);
    assert.deepEqual(await register(7012), { ...second, change: "unchanged" });
    const again = await register(7011);
    assert.deepEqual([again.change, again.revision], ["unchanged", 1]);
    assert.match(again.warnings[0], new RegExp(`still go to .*${second.id}.* activate ${first.id}`));
    const back = await register(7011, { force: true });
    assert.deepEqual([back.change, back.revision, back.warnings], ["updated", 3, []]);
    assert.equal((await harness.get("/services/Twice")).json.deployment, first.id);
  });

  it("can be removed by force", async () => {
    harness.engine.endpoints.set(
      "http://localhost:7003",
      manifestOf([{ name: "Doomed", kind: "service", handlers: [{ name: "a", kind: "plain" }] }]),
    );
    const { json } = await harness.send("POST", "/deployments", { url: "http://localhost:7003" });
    await harness.invoke({ service: "Doomed", handler: "a" });
    const removed = await harness.send("DELETE", `/deployments/${json.deployment.id}?force=true`);
    assert.deepEqual([removed.status, removed.json.invocationsLeft], [200, 1]);
  });

  it("report when they are unreachable", async () => {
    harness.engine.healthNow = { deploymentsUnreachable: [DEPLOYMENT] };
    assert.equal((await harness.get(`/deployments/${DEPLOYMENT}`)).json.reachability.status, "unreachable");
    const id = await harness.invoke(hang);
    assert.equal((await detail(id)).waitingFor?.[0]?.kind, "deployment");
    assert.equal((await harness.get("/health")).json.problems[0].code, "deployment-unavailable");
    harness.engine.healthNow = {};
  });
});

describe("services", () => {
  it("are listed in a fixed order with all effective options", async () => {
    const { json } = await harness.get("/services");
    const names = json.items.map(({ name }: { name: string }) => name);
    assert.deepEqual(names, names.toSorted());
    const counter = (await harness.get("/services/Counter")).json;
    assert.deepEqual(
      counter.handlers.map(({ name, kind }: { name: string; kind: string }) => [name, kind]),
      [
        ["add", "exclusive"],
        ["get", "shared"],
      ],
    );
    assert.equal(counter.handlers[0].retryPolicy.maxAttempts, 70);
    assert.equal(counter.deployments[0].id, DEPLOYMENT);
    assert.deepEqual((await harness.get("/services/Secret")).json.public, false);
  });
});

describe("one invocation", () => {
  it("is found by a unique id prefix, without a search", async (t) => {
    const search = t.mock.method(harness.engine.store, "findInvocations");
    const id = await harness.invoke(hang);
    assert.equal((await detail(id.slice(0, 16))).id, id);
    for (let index = 0; index < 6; index++) await harness.invoke(hang);
    const ambiguous = await harness.get("/invocations/inv_1");
    assertProblem(ambiguous, 409, "invocation-id-ambiguous", "admin");
    assert.equal(ambiguous.json.details.candidates.length, 5);
    const action = await harness.send("PATCH", `/invocations/${id.slice(0, 16)}/kill`);
    assert.deepEqual([action.status, action.json], [200, { id, action: "kill", outcome: "done" }]);
    assert.equal(search.mock.callCount(), 0);
  });

  it("shows its journal with every command linked to its completion", async () => {
    const id = await harness.invoke(hang, { input: { app: "shop" } });
    harness.engine.send(id, 1, [
      { type: MessageType.Run, completionId: 1, name: "build", callSite: "deploy.ts:14:9" },
      { type: MessageType.ProposeRunCompletion, completionId: 1, result: value({ image: "i1" }) },
      { type: MessageType.Sleep, completionId: 2, wakeUpAt: harness.engine.time + 60_000 },
      {
        type: MessageType.Call,
        service: "Counter",
        key: "k",
        handler: "get",
        parameter: new Uint8Array(),
        headers: [],
        invocationIdCompletionId: 3,
        completionId: 4,
      },
      {
        type: MessageType.Suspension,
        completions: [2],
        signals: [1, 17],
        namedSignals: [["go", 0]],
      },
    ]);
    await until(async () => (await detail(id)).journal.at(-1)?.type === "CallCompletion");
    const shown = await detail(id);
    assert.deepEqual(
      shown.journal.map(({ type }) => type),
      ["Input", "Run", "RunCompletion", "Sleep", "Call", "CallInvocationIdCompletion", "CallCompletion"],
    );
    const [input, run, runDone, sleep, call] = shown.journal;
    assert.deepEqual(input?.value?.json, { app: "shop" });
    assert.deepEqual(
      [run?.name, run?.callSite, run?.completed, run?.completedBy],
      ["build", "deploy.ts:14:9", true, 2],
    );
    assert.deepEqual([runDone?.value?.json, runDone?.cause], [{ image: "i1" }, "handler"]);
    assert.equal(sleep?.completed, false);
    assert.equal(call?.name, "Counter/k/get");
    assert.equal(shown.callees[0]?.id, call?.invocationId);
    assert.deepEqual(shown.headers, [["x-request-id", "r1"]]);
    assert.deepEqual(
      shown.waitingFor?.map(({ kind, until: end }) => [kind, end]),
      [
        ["awakeable", undefined],
        ["signal", undefined],
        ["timer", new Date(harness.engine.time + 60_000).toISOString()],
      ],
    );
    const page = await harness.get(`/invocations/${id}/journal?from=1&limit=2`);
    assert.deepEqual(
      page.json.items.map(({ index }: { index: number }) => index),
      [1, 2],
    );
    assert.equal(
      (await harness.get(`/invocations/${id}/journal?cursor=${page.json.nextCursor}`)).json.items.length,
      4,
    );
  });

  it("reports what it is waiting for: its start time, a lock, a retry or an operator", async () => {
    harness.engine.handlers.delete("Counter/add");
    const scheduled = await harness.invoke(hang, { startAt: harness.engine.time + 60_000 });
    assert.deepEqual(
      (await detail(scheduled)).waitingFor?.[0]?.until,
      new Date(harness.engine.time + 60_000).toISOString(),
    );
    const holder = await harness.invoke({ service: "Counter", handler: "add", key: "lock" });
    await harness.invoke({ service: "Counter", handler: "add", key: "lock" });
    const queued = await harness.invoke({ service: "Counter", handler: "add", key: "lock" });
    const [lock] = (await detail(queued)).waitingFor ?? [];
    assert.deepEqual([lock?.kind, lock?.invocationId], ["lock", holder]);
    assert.match(lock?.detail ?? "", /behind 1 other/);

    const failing = await harness.invoke(hang);
    harness.engine.send(failing, 1, [
      {
        type: MessageType.Error,
        code: 500,
        message: "boom",
        stacktrace: "at x",
        behavior: ErrorBehavior.Retry,
      },
    ]);
    await until(async () => (await detail(failing)).status === "backing-off");
    const retrying = await detail(failing);
    assert.deepEqual([retrying.waitingFor?.[0]?.kind, retrying.lastFailure?.message], ["retry", "boom"]);
    assert.deepEqual(
      [retrying.lastFailure?.errorCode, retrying.lastFailure?.stacktrace],
      ["handler-error", "at x"],
    );
    assert.equal((await harness.send("PATCH", `/invocations/${failing}/pause`)).json.outcome, "done");
    assert.equal((await harness.send("PATCH", `/invocations/${failing}/pause`)).json.outcome, "unchanged");
    assert.equal((await detail(failing)).waitingFor?.[0]?.kind, "operator");
    assert.equal(
      (await harness.send("PATCH", `/invocations/${failing}/resume`, { deployment: "latest" })).status,
      200,
    );
    assert.equal((await detail(failing)).status, "running");
  });

  it("can be cancelled, rescheduled, restarted and purged", async () => {
    const scheduled = await harness.invoke(hang, { startAt: harness.engine.time + 60_000 });
    await harness.send("POST", `/invocations/${scheduled}/reschedule`, { delay: "2h" });
    assert.equal(
      (await detail(scheduled)).scheduledAt,
      new Date(harness.engine.time + 7_200_000).toISOString(),
    );
    const past = await harness.invoke(hang, { startAt: harness.engine.time + 60_000 });
    await harness.send("POST", `/invocations/${past}/reschedule`, { at: "1960-01-01" });
    assert.equal((await detail(past)).status, "running");
    assert.deepEqual(harness.engine.proposed.at(-1), { kind: "reschedule", id: past, startAt: 0 });
    const cancelled = await harness.send("PATCH", `/invocations/${scheduled}/cancel`);
    assert.deepEqual([cancelled.status, cancelled.json.outcome], [200, "done"]);
    const running = await harness.invoke(hang);
    const requested = await harness.send("PATCH", `/invocations/${running}/cancel`);
    assert.deepEqual([requested.status, requested.json.outcome], [202, "requested"]);
    assert.equal((await detail(running)).cancelRequested, true);

    await harness.send("PATCH", `/invocations/${running}/kill`);
    const restarted = await harness.send("PATCH", `/invocations/${running}/restart`);
    assert.equal((await detail(restarted.json.newInvocationId)).restartedFrom, running);
    await harness.send("PATCH", `/invocations/${running}/purge`, { journalOnly: true });
    assert.equal((await detail(running)).journalKept, false);
    assertProblem(await harness.get(`/invocations/${running}/journal`), 410, "journal-gone", "admin");
    assertProblem(
      await harness.send("PATCH", `/invocations/${running}/restart`),
      410,
      "journal-gone",
      "admin",
    );
    await harness.send("PATCH", `/invocations/${running}/purge`);
    assertProblem(
      await harness.send("PATCH", `/invocations/${running}/purge`),
      404,
      "invocation-not-found",
      "admin",
    );
  });
});

describe("bulk actions", () => {
  it("apply to every match, and report their progress and failures", async () => {
    const own = await AdminHarness.start();
    const ids: string[] = [];
    for (let index = 0; index < 120; index++) ids.push(await own.invoke(hang));
    await own.engine.propose({ kind: "kill", id: ids[0] ?? "" });
    const filter = { service: "Greeter", handler: "hang" };
    const dry = await own.send("POST", "/invocations/bulk", { action: "kill", filter, dryRun: true });
    assert.equal(dry.status, 202);
    const finished = async (id: string) => (await own.get(`/invocations/bulk/${id}`)).json.finished === true;
    await until(() => finished(dry.json.id));
    assert.equal((await own.get(`/invocations/bulk/${dry.json.id}`)).json.matched, 120);
    const { json, headers } = await own.send("POST", "/invocations/bulk", { action: "kill", filter });
    assert.equal(headers.get("location"), `/invocations/bulk/${json.id}`);
    await until(() => finished(json.id));
    const progress = (await own.get(`/invocations/bulk/${json.id}`)).json;
    assert.deepEqual([progress.matched, progress.done, progress.failedCount], [120, 119, 1]);
    assert.deepEqual(progress.failed[0].code, "invocation-completed");
    assert.equal((await own.get("/invocations/bulk")).json.items[0].id, json.id);

    const restart = await own.send("POST", "/invocations/bulk", {
      action: "restart",
      filter,
      limit: 10,
      includeCancelled: true,
    });
    await until(() => finished(restart.json.id));
    assert.equal((await own.get(`/invocations/bulk/${restart.json.id}`)).json.done, 10);
    assert.equal((await own.get("/invocations?status=running&limit=1000")).json.items.length, 10);
    await own.close();
  });
});

describe("state", () => {
  it("can be read, replaced, changed and cleared, with version checks", async () => {
    const path = "/services/Counter/state/s1";
    assert.deepEqual((await harness.get(path)).json, {
      service: "Counter",
      key: "s1",
      version: 0,
      entries: {},
      queued: 0,
    });
    assert.deepEqual((await harness.send("PUT", path, { entries: { count: 1, name: "a" } })).json, {
      version: 1,
    });
    await harness.send("PATCH", path, {
      entries: { count: 2, raw: { $raw: "/w==" } },
      remove: ["name"],
      expectedVersion: 1,
    });
    const { json } = await harness.get(path);
    assert.deepEqual([json.version, json.entries], [2, { count: 2, raw: { $raw: "/w==" } }]);
    assertProblem(
      await harness.send("PATCH", path, { entries: { count: 3 }, expectedVersion: 1 }),
      409,
      "state-version-conflict",
      "admin",
    );
    const both = await Promise.all(
      [1, 2, 3].map((n) => harness.send("PATCH", path, { entries: { [`p${n}`]: n } })),
    );
    assert.deepEqual(
      both.map(({ status }) => status),
      [200, 200, 200],
    );
    assert.deepEqual(Object.keys((await harness.get(path)).json.entries).toSorted(), [
      "count",
      "p1",
      "p2",
      "p3",
      "raw",
    ]);
    assert.equal((await harness.send("DELETE", `${path}?expectedVersion=5`)).status, 200);
    assert.deepEqual((await harness.get(path)).json.entries, {});
  });

  it("is listed by key", async () => {
    for (const key of ["x1", "x2", "x3"])
      await harness.send("PUT", `/services/Counter/state/${key}`, { entries: { a: 1 } });
    const first = await harness.get("/services/Counter/state?limit=2");
    const second = await harness.get(`/services/Counter/state?limit=1000&cursor=${first.json.nextCursor}`);
    const keys = [...first.json.items, ...second.json.items].map(({ key }: { key: string }) => key);
    assert.deepEqual(keys, keys.toSorted());
    assert.equal(new Set(keys).size, keys.length);
    assert.ok(["x1", "x2", "x3"].every((key) => keys.includes(key)));
  });
});

describe("promises", () => {
  it("are listed even if unused, can be peeked at, and can be settled once", async () => {
    await harness.invoke({ service: "Deploy", handler: "run", key: "p1" });
    const list = (await harness.get("/services/Deploy/promises/p1")).json.items;
    assert.deepEqual(
      list.map(({ name, status }: { name: string; status: string }) => [name, status]),
      [
        ["approval", "pending"],
        ["anything", "pending"],
      ],
    );
    const path = "/services/Deploy/promises/p1/approval";
    assertProblem(
      await harness.send("POST", `${path}/resolve`, { nobody: 1 }),
      400,
      "input-invalid",
      "admin",
    );
    assert.equal((await harness.send("POST", `${path}/resolve`, { by: "ada" })).json.settled, "now");
    assert.equal((await harness.send("POST", `${path}/resolve`, { by: "ada" })).json.settled, "already");
    assertProblem(
      await harness.send("POST", `${path}/reject`, { message: "no" }),
      409,
      "promise-already-completed",
      "admin",
    );
    assert.deepEqual((await harness.get(path)).json.value.json, { by: "ada" });
  });
});

describe("the server itself", () => {
  it("reports that it is healthy, or the reason why it is not", async () => {
    const { status, json } = await harness.get("/health?counts=true");
    assert.deepEqual([status, json.status, json.problems], [200, "ok", []]);
    assert.ok(json.invocations.running > 0);
    harness.engine.healthNow = { status: "failed", reason: "the log cannot be written" };
    const failed = await harness.get("/health");
    assert.deepEqual([failed.status, failed.json.problems[0].message], [503, "the log cannot be written"]);
    harness.engine.healthNow = {};
    assert.equal((await harness.get("/version")).json.version, "0.1.0");
    assert.equal((await harness.get("/limits")).status, 200);
  });
});
