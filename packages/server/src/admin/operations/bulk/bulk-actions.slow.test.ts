/** Tests bulk actions on partitions with arbitrary histories. A dry run must predict what the action then does. */

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import type { LogRecord, RestartRecord } from "@holdfast/engine";
import {
  CALL_ACTION_NAMES,
  callActionInfo,
  encodeMessage,
  MessageType,
  type BulkProgress,
  type Result,
} from "@holdfast/protocol";
import * as fc from "fast-check";

import { calleesHistory } from "../../../../../engine/src/testing/callees-history.ts";
import type { HistoryTheme } from "../../../../../engine/src/testing/history-theme.ts";
import { playHistory } from "../../../../../engine/src/testing/random-history.ts";
import { shape, DocumentCodec } from "../../../base/document-codec.ts";
import { readDocument } from "../../../runtime/engine/documents.ts";
import { FakeEngine, manifestOf } from "../../../runtime/engine/testing/fake-engine.ts";
import { resolveMoveDeployment } from "../actions/move-to-deployment.ts";
import { AuditLog } from "../audit/audit-log.ts";
import { parseCallAction } from "../invocations/action-request.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import { performRestart } from "../restart/perform-restart.ts";
import { BulkJobManager, type BulkJobDeps } from "./bulk-actions.ts";
import type { BulkJobSpec } from "./bulk-job.ts";
import { READ_SENDS_RPC } from "./call-graph.ts";
import { PartitionedBulkJob } from "./partitioned-job.ts";

/** Creates an engine that has applied these records. */
async function engineAfter(records: readonly LogRecord[]): Promise<FakeEngine> {
  const engine = await FakeEngine.open();
  for (const { at, body, documents } of records) {
    engine.time = at;
    engine.submit(body, () => {}, "urgent", documents);
  }
  return engine;
}

function bulkActions(engine: FakeEngine): BulkJobManager {
  const audit = new AuditLog(engine, { keptMs: 1_000, entriesMax: 10 });
  const onInternalError = (error: unknown): void => {
    throw error;
  };
  return new BulkJobManager({ engine, audit, onInternalError, onAction: () => {}, checkMoves });
}

/** Treats two thirds of the journals as compatible with the new code. Like real verdicts, these are lost in a crash. */
const checkMoves: BulkJobDeps["checkMoves"] = async (engine, request, ids, verdicts) => {
  for (const id of ids) {
    const row = engine.tables.invocations.get(id);
    if (row === undefined || engine.tables.service(row.target.service) === undefined) continue;
    const { journalLength, commandCount, target } = row;
    const deployment = resolveMoveDeployment(engine, row, request);
    const revision = engine.tables.deployments.get(deployment)?.revisions[target.service] ?? 0;
    const stops = { kind: "stops", cause: "inserted", reason: "it has another step" } as const;
    const verdict = commandCount % 3 === 0 ? stops : ({ kind: "goes-on" } as const);
    verdicts.set(id, { deployment, revision, journalLength, verdict });
  }
};

type Order = Partial<BulkJobSpec> & Pick<BulkJobSpec, "request" | "filter">;

async function finished(
  engine: FakeEngine,
  order: Order,
  actions = bulkActions(engine),
): Promise<BulkProgress> {
  const progress = await actions.start({
    dryRun: false,
    limit: 1_000,
    repeat: false,
    operator: { name: "ada", role: "operator" },
    ...order,
  });
  while (!progress.finished) await nextTurn();
  return progress;
}

function comesTo({ matched, done, failedCount, failed, leftOutCount, leftOut }: BulkProgress): object {
  return { matched, done, failedCount, failed, leftOutCount, leftOut };
}

const histories = fc.array(fc.noBias(fc.nat(99_999)), { minLength: 200, maxLength: 1_500, size: "max" });

const SAMPLES = CALL_ACTION_NAMES.filter((action) => callActionInfo(action).isBulk).map((action) =>
  parseCallAction(action, callActionInfo(action).sample),
);

const requests = fc.constantFrom(
  ...SAMPLES,
  parseCallAction("resume", { deployment: "latest" }),
  parseCallAction("resume", { deployment: "dp1" }),
  parseCallAction("move", { deployment: "dp1", resume: true }),
  parseCallAction("restart", { fromCommand: 1 }),
  parseCallAction("restart", { deployment: "keep" }),
  parseCallAction("purge", { journalOnly: true }),
  parseCallAction("reschedule", { delay: "1h" }),
);

const filters = fc.constantFrom<ParsedFilter>(
  { createdAfter: 0 },
  { result: "failure" },
  { service: "mail" },
  { service: "flow" },
  { status: ["running", "suspended", "queued", "ready", "scheduled", "paused", "backing-off"] },
  { status: ["completed"] },
);

test("a dry run predicts what the action then does, for any history", async () => {
  await fc.assert(
    fc.asyncProperty(
      histories,
      fc.noBias(fc.double({ min: 0.3, max: 1, noNaN: true })),
      requests,
      filters,
      fc.boolean(),
      async (numbers, share, request, filter, repeat) => {
        const engine = await engineAfter(historyOf(numbers, share));
        const order = { request, filter, repeat: repeat && request.action === "restart" };
        const told = await finished(engine, { ...order, dryRun: true });
        assert.deepEqual(comesTo(await finished(engine, order)), comesTo(told));
      },
    ),
    { numRuns: 40 },
  );
});

/** Returns the actions applied to invocations, independent of their order. */
function actsIn(records: readonly LogRecord[]): readonly string[] {
  const bodies = records.flatMap((record) =>
    record.body.kind === "restart-slice" ? restartsIn(record) : record.body,
  );
  return bodies.flatMap((body) => ("id" in body ? [`${body.kind} ${body.id}`] : [])).toSorted();
}

/** Returns a prefix of a history, because every invocation has completed by the end of a full one. */
function historyOf(numbers: readonly number[], share = 0.6, theme?: HistoryTheme): LogRecord[] {
  const history: LogRecord[] = [];
  playHistory(numbers, { monitored: false, watcher: { applied: (record) => history.push(record) } }, theme);
  return history.slice(0, Math.ceil(history.length * share));
}

/** Runs the action once without a crash, and once with a crash after a fraction of its records. Returns the actions applied. */
async function crashDuring(
  history: readonly LogRecord[],
  order: Order,
  share: number,
): Promise<readonly string[]> {
  const engine = await engineAfter(history);
  const whole = await finished(engine, order);
  await nextTurn();
  const { log } = engine;
  // The request is the first record of the action.
  const durable = history.length + 1 + Math.floor(share * (log.length - history.length - 1));
  const next = await engineAfter(log.slice(0, durable));
  const [again = assert.fail("it is forgotten")] = bulkActions(next).list();
  while (!again.finished) await nextTurn();
  assert.deepEqual(comesTo(again), comesTo(whole));
  assert.deepEqual(actsIn(next.log), actsIn(log));
  return actsIn(log.slice(history.length));
}

const SAMPLE_NUMBERS = await fc.sample(histories, { seed: 1, numRuns: 100 });
const playedSamples = new Map<HistoryTheme | undefined, LogRecord[][]>();

/** Yields the same histories for every action. Each is played only once, because that takes longer than the action. */
function* sampleHistories(theme: HistoryTheme | undefined): Generator<readonly LogRecord[]> {
  const played = playedSamples.get(theme) ?? [];
  playedSamples.set(theme, played);
  for (const [index, numbers] of SAMPLE_NUMBERS.entries())
    yield (played[index] ??= historyOf(numbers, 0.6, theme));
}

for (const request of SAMPLES) {
  test(`${request.action} changes each of many invocations once, even with a crash partway through`, async () => {
    const order = { request, filter: { status: callActionInfo(request.action).appliesTo } };
    const theme = request.action === "abandon-calls" ? calleesHistory : undefined;
    for (const history of sampleHistories(theme))
      if ((await crashDuring(history, order, 0.6)).length > 1) return;
    assert.fail(
      "it changed nothing: see to `sample` and `appliesTo` in protocol/src/admin/invocation-action-table.ts",
    );
  });
}

test("an action resumes automatically after a crash at any point, with the same result and no repeated work", async () => {
  await fc.assert(
    fc.asyncProperty(
      histories,
      fc.noBias(fc.double({ min: 0, max: 1, noNaN: true })),
      requests,
      filters,
      fc.boolean(),
      async (numbers, share, request, filter, repeat) => {
        const order: Order = { request, filter, repeat: repeat && request.action === "restart" };
        await crashDuring(historyOf(numbers), order, share);
      },
    ),
    { numRuns: 40 },
  );
});

test("a stopped action stays stopped after a restart, and reports who requested it and why", async () => {
  const engine = await shop();
  await ordered(engine);
  const actions = bulkActions(engine);
  const operator = { name: "ada", role: "operator", reason: "a wrong price" } as const;
  const order = {
    request: parseCallAction("cancel", {}),
    filter: { createdAfter: 0 },
    dryRun: false,
  } as const;
  const { id } = await actions.start({ ...order, limit: 10, repeat: false, operator });
  await actions.stop(id);
  const next = bulkActions(await engineAfter(engine.log));
  while (!next.get(id).finished) await nextTurn();
  const { stopped, done, by, reason, filter } = next.get(id);
  assert.deepEqual([stopped, done, reason], ["stopped by an operator", 0, "a wrong price"]);
  assert.deepEqual(by, { name: "ada", role: "operator" });
  assert.deepEqual(filter, { createdAfter: "1970-01-01T00:00:00.000Z" });
});

const EMPTY = new Uint8Array(0);
const NO: Result = { kind: "failure", failure: { code: 500, message: "payments are down" } };

/** Creates an order that calls payments and waits for the result. Returns both invocation ids. */
async function ordered(engine: FakeEngine): Promise<readonly [order: string, payment: string]> {
  const target = { service: "orders", handler: "place", key: "", kind: "plain" } as const;
  const order = engine.invocationIdFor({ ...target, isRun: false });
  const input = encodeMessage({ type: MessageType.Input, headers: [], value: EMPTY });
  const source = { kind: "ingress", id: "" } as const;
  const rest = { input, inputHash: 0, idempotencyKey: undefined, startAt: 0, source };
  await engine.propose({ kind: "invoke", id: order, target, ...rest });
  const call = { service: "payments", handler: "charge", key: "", parameter: EMPTY, headers: [] };
  engine.send(order, 1, [{ type: MessageType.Call, ...call, invocationIdCompletionId: 1, completionId: 2 }]);
  const payment = engine.tables.invocations.get(order)?.open.get(2)?.detail;
  return [order, payment ?? assert.fail("it called nobody")];
}

function fail(engine: FakeEngine, id: string): void {
  engine.send(id, 1, [{ type: MessageType.Output, result: NO }, { type: MessageType.End }]);
}

for (const fromCommand of ["failed", 0])
  test(`only one of two concurrent restarts from ${fromCommand} restarts an invocation`, async () => {
    const engine = await shop();
    const [, payment] = await ordered(engine);
    fail(engine, payment);
    const order = { request: parseCallAction("restart", { fromCommand }), filter: { ids: [payment] } };
    const actions = bulkActions(engine);
    const [first, second] = await Promise.all([1, 2].map(() => finished(engine, order, actions)));
    assert.deepEqual([first.done + second.done, first.leftOutCount + second.leftOutCount], [1, 1]);
  });

/** Returns the records of the restarts in the log, including those that a slice contains. */
function restartsIn({ body }: LogRecord): RestartRecord[] {
  if (body.kind === "restart-slice") return body.restarts.map(({ record }) => record);
  return body.kind === "restart" ? [body] : [];
}

/** Starts a bulk restart of a failed payment, and returns once its plan is stored but none of its steps has run. */
async function plannedRestart(t: TestContext, order: Partial<Order>) {
  const engine = await shop();
  const [caller, payment] = await ordered(engine);
  for (const id of [payment, caller]) fail(engine, id);
  const restart = (id = payment) => performRestart(engine, id, parseCallAction("restart", {}), {});
  const [planned, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const propose = engine.propose.bind(engine);
  t.mock.method(engine, "propose", async (body, documents) => {
    if (documents?.some(({ key }) => key.startsWith("job-places/"))) {
      planned.resolve();
      await resumed.promise;
    }
    return await propose(body, documents);
  });
  const job = finished(engine, {
    request: parseCallAction("restart", {}),
    filter: { ids: [payment] },
    ...order,
  });
  await planned.promise;
  engine.time += 1;
  return { engine, caller, payment, restart, job, resume: resumed.resolve };
}

test("a bulk restart skips a callee whose caller was restarted after its plan", async (t) => {
  const { caller, payment, restart, job, resume } = await plannedRestart(t, {});
  const { newInvocationId } = await restart(caller);
  resume();
  const { done, leftOut } = await job;
  const reason = `its upstream caller ${caller} was already restarted as ${newInvocationId}`;
  assert.deepEqual([done, leftOut], [0, [{ id: payment, reason }]]);
});

test("a bulk restart skips a callee whose caller a concurrent job restarts", async () => {
  const engine = await shop();
  const ids = await ordered(engine);
  for (const id of ids.toReversed()) fail(engine, id);
  const [request, actions] = [parseCallAction("restart", {}), bulkActions(engine)];
  const jobs = await Promise.all(
    ids.map((id) => finished(engine, { request, filter: { ids: [id] } }, actions)),
  );
  assert.deepEqual(
    jobs.map(({ done }) => done),
    [1, 0],
  );
});

test("a queued restart job finishes durably when it is stopped, while an earlier job is stalled", async (t) => {
  const engine = await shop();
  const find = t.mock.method(PartitionedBulkJob.prototype, "find", () => new Promise(() => {}));
  const actions = bulkActions(engine);
  const operator = { role: "operator" } as const;
  const request = parseCallAction("restart", {});
  const order = { request, filter: { createdAfter: 0 }, dryRun: false, limit: 10, repeat: false, operator };
  await actions.start(order);
  // Together with the stalled job, these exceed the limit on running jobs.
  for (let count = 0; count < 4; count++)
    assert.equal((await actions.stop((await actions.start(order)).id, operator)).finished, true);
  assert.equal(find.mock.callCount(), 1);
  const { id } = actions.list()[0];
  assert.equal(bulkActions(await engineAfter(engine.log)).get(id).finished, true);
  // A crash can lose the last record, which marks the stopped job as finished.
  const recovered = bulkActions(await engineAfter(engine.log.slice(0, -1))).get(id);
  assert.equal(recovered.finished, false);
  while (!recovered.finished) await nextTurn();
});

test("the steps of a bulk restart read the sends of a restarted sender once", async (t) => {
  const engine = await shop();
  const [sender] = await ordered(engine);
  const call = { service: "payments", handler: "charge", key: "", parameter: EMPTY, headers: [] };
  // The sends fill more than one slice.
  for (let count = 0; count < 60; count++)
    engine.send(sender, 1, [
      { type: MessageType.OneWayCall, ...call, invokeAt: 0, invocationIdCompletionId: 3 + count },
    ]);
  const sends = await READ_SENDS_RPC.run(engine, { ids: [sender] });
  const ids = [...(sends.get(sender) ?? [])];
  for (const id of [...ids, sender]) fail(engine, id);
  await performRestart(engine, sender, parseCallAction("restart", {}), {});
  const read = t.mock.method(READ_SENDS_RPC, "run");
  const request = parseCallAction("restart", { fromCommand: "failed" });
  const { done } = await finished(engine, { request, filter: { ids } });
  assert.deepEqual([done, read.mock.callCount()], [60, 2], "one read for the plan, and one for all steps");
});

test("with repeat, a bulk restart does not depend on the time of an earlier restart", async (t) => {
  const { restart, job, resume } = await plannedRestart(t, { repeat: true });
  await restart();
  resume();
  assert.equal((await job).done, 1);
});

test("with repeat, a dry run predicts the restart of a caller and its callee from the failed step", async (t) => {
  const engine = await shop();
  for (const id of (await ordered(engine)).toReversed()) fail(engine, id);
  const submit = engine.submit.bind(engine);
  t.mock.method(engine, "submit", (...proposal: Parameters<typeof submit>) => {
    engine.time += 1;
    submit(...proposal);
  });
  const request = { ...parseCallAction("restart", { fromCommand: "failed" }), repeat: true };
  const order = { request, filter: { result: "failure" }, repeat: true } as const;
  const predicted = await finished(engine, { ...order, dryRun: true });
  assert.equal(predicted.done, 2);
  assert.deepEqual(comesTo(await finished(engine, order)), comesTo(predicted));
});

test("a single restart from the failed step is not repeated if backpressure queues it after a job's step", async (t) => {
  const request = parseCallAction("restart", { fromCommand: "failed" });
  const { engine, payment, job, resume } = await plannedRestart(t, { request });
  const submit = engine.submit.bind(engine);
  const queued: Array<Parameters<typeof submit>> = [];
  const backpressure = t.mock.method(engine, "submit", (...proposal: Parameters<typeof submit>) => {
    if (proposal[0].kind === "keep-documents") submit(...proposal);
    else queued.push(proposal);
  });
  resume();
  while (queued.length < 1) await nextTurn();
  const single = performRestart(engine, payment, request, {});
  while (queued.length < 2) await nextTurn();
  backpressure.mock.restore();
  for (const proposal of queued) submit(...proposal);
  assert.deepEqual([(await job).done, (await single).outcome], [1, "unchanged"]);
});

test("a bulk restart skips an invocation that was restarted after its plan", async (t) => {
  const { engine, payment, restart, job, resume } = await plannedRestart(t, {});
  const { newInvocationId } = await restart();
  const recovered = await engineAfter(engine.log);
  resume();
  const progress = await job;
  const resumed = bulkActions(recovered).get(progress.id);
  while (!resumed.finished) await nextTurn();
  const leftOut = [{ id: payment, reason: `it was already restarted as ${newInvocationId}` }];
  for (const each of [progress, resumed]) assert.deepEqual([each.done, each.leftOut], [0, leftOut]);
  for (const { log } of [engine, recovered])
    assert.equal(log.flatMap(restartsIn).at(-1)?.newId, newInvocationId);
  assert.equal((await restart()).outcome, "done", "an operator can still restart it deliberately");
});

test("a bulk restart skips an invocation that was restarted while backpressure held its record", async (t) => {
  const { engine, payment, job, resume } = await plannedRestart(t, {});
  const submit = engine.submit.bind(engine);
  const newId = engine.invocationIdFor({ service: "payments", handler: "charge", key: "", isRun: false });
  let isFirst = true;
  t.mock.method(engine, "submit", (body, ...rest) => {
    if (isFirst && body.kind !== "keep-documents") {
      isFirst = false;
      submit({ kind: "restart", id: payment, newId, fromCommand: 0, deployment: undefined }, () => {});
    }
    submit(body, ...rest);
  });
  resume();
  const { done, leftOutCount } = await job;
  assert.deepEqual([done, leftOutCount], [0, 1]);
  const { events } = engine.tables.invocations.get(payment) ?? assert.fail();
  assert.deepEqual(
    events.filter(({ kind }) => kind === "restarted").map(({ code }) => code),
    [newId],
  );
});

async function shop(): Promise<FakeEngine> {
  const engine = await FakeEngine.open();
  const plain = (name: string, handler: string) =>
    ({ name, kind: "service", handlers: [{ name: handler, kind: "plain" }] }) as const;
  const manifest = manifestOf([plain("orders", "place"), plain("payments", "charge")]);
  const rest = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };
  await engine.propose({ kind: "register-deployment", id: "dp", url: "http://shop", manifest, ...rest });
  return engine;
}

test("restarting all failures skips callees that a restarted caller calls again, and already restarted invocations", async () => {
  const engine = await shop();
  const [order, payment] = await ordered(engine);
  fail(engine, payment);
  fail(engine, order);
  const failed = { request: parseCallAction("restart", {}), filter: { result: "failure" } } as const;
  const first = await finished(engine, failed);
  assert.deepEqual([first.matched, first.done, first.leftOutCount], [2, 1, 1]);
  assert.equal(first.leftOut[0]?.id, payment);
  assert.match(first.leftOut[0].reason, new RegExp(`^its upstream caller ${order} is also selected`));
  const [again] = engine.log.flatMap(restartsIn).map(({ newId }) => newId);

  const second = await finished(engine, failed);
  assert.deepEqual([second.matched, second.done, second.leftOutCount], [2, 0, 2]);
  const payments = await finished(engine, { ...failed, filter: { service: "payments" } });
  assert.deepEqual(payments.leftOut, [
    { id: payment, reason: `its upstream caller ${order} was already restarted as ${again}` },
  ]);

  const all = await finished(engine, { ...failed, repeat: true });
  assert.deepEqual([all.matched, all.done, all.leftOutCount], [2, 2, 0]);
});

test("skips that another restart covers are listed last", async () => {
  const engine = await shop();
  const [order, payment] = await ordered(engine);
  fail(engine, payment);
  fail(engine, order);
  const restart = { request: parseCallAction("restart", {}), filter: { result: "failure" } } as const;
  await finished(engine, restart);
  engine.time += 1;
  const killed = await ordered(engine);
  await finished(engine, { request: parseCallAction("kill", {}), filter: { ids: killed } });
  const ids = (await finished(engine, restart)).leftOut.map(({ id }) => id);
  assert.deepEqual(
    [new Set(ids.slice(0, 2)), new Set(ids.slice(2))],
    [new Set(killed), new Set([order, payment])],
  );
});

test("a callee that is cancelled together with its caller receives one cancellation", async () => {
  const engine = await shop();
  const [order, payment] = await ordered(engine);
  const { done } = await finished(engine, {
    request: parseCallAction("cancel", {}),
    filter: { createdAfter: 0 },
  });
  assert.equal(done, 2);
  for (const id of [order, payment]) {
    const row = engine.tables.invocations.get(id) ?? assert.fail();
    const signals = engine.tables.journal(row).filter(({ type }) => type === MessageType.Signal);
    assert.equal(signals.length, 1, row.target.service);
  }
});

test("a resume does not count an invocation that completes before it is processed as a failure", async (t) => {
  const engine = await shop();
  const [order, payment] = await ordered(engine);
  const { store } = engine;
  const search = store.searchInvocations.bind(store);
  t.mock.method(store, "searchInvocations", (query: Parameters<typeof search>[0]) => {
    fail(engine, payment);
    // The next proposal stores the plan.
    const propose = engine.propose.bind(engine);
    t.mock.method(engine, "propose", (...proposal: Parameters<typeof propose>) => {
      if (engine.tables.invocations.get(order)?.status !== "completed") fail(engine, order);
      return propose(...proposal);
    });
    return search(query);
  });
  const { matched, done, failed } = await finished(engine, {
    request: parseCallAction("resume", {}),
    filter: { createdAfter: 0 },
  });
  assert.deepEqual([matched, done, failed], [2, 2, []]);

  const again = await finished(engine, {
    request: parseCallAction("resume", {}),
    filter: { createdAfter: 0 },
  });
  assert.deepEqual([again.matched, again.done, again.failedCount], [2, 0, 2]);
});

test("a move that only resumes rewrites its job only for listed invocations, and counts all of them after a crash", async () => {
  const engine = await shop();
  for (let count = 0; count < 200; count++)
    await engine.propose({ kind: "pause", id: (await ordered(engine))[0] });
  const order = { request: parseCallAction("move", { resume: true }), filter: { service: "orders" } };
  assert.equal((await crashDuring([...engine.log], order, 0.9)).length, 200);
  const { id, leftOutCount, leftOut } = await finished(engine, order);
  const rewrites = engine.log.filter(({ documents }) => documents?.some(({ key }) => key === `jobs/${id}`));
  // The job is written when it is accepted, planned and finished, and after the two slices that it lists.
  assert.deepEqual([leftOutCount, leftOut.length, rewrites.length], [200, 100, 5]);
});

/** Returns the log of a bulk restart of five orders up to its second restart, and the job's ID. */
async function interruptedRestart(): Promise<{ log: LogRecord[]; id: string }> {
  const engine = await shop();
  for (let count = 0; count < 5; count++)
    for (const id of (await ordered(engine)).toReversed()) fail(engine, id);
  const order = { request: parseCallAction("restart", {}), filter: { service: "orders" }, repeat: true };
  const { id } = await finished(engine, order);
  const second = engine.log.filter((record) => restartsIn(record).length > 0)[1];
  return { log: engine.log.slice(0, engine.log.indexOf(second) + 1), id };
}

test("resumes the job of an older server, which has a position within a slice and no links", async () => {
  const { log, id } = await interruptedRestart();
  const documents = [{ key: `job-places/${id}`, text: '{"next":2,"done":2,"failedCount":0}' }];
  const engine = await engineAfter(
    log.map((each) => (restartsIn(each).length > 0 ? { ...each, documents } : each)),
  );
  const progress = bulkActions(engine).get(id);
  while (!progress.finished) await nextTurn();
  const restarts = engine.log.flatMap(restartsIn).map((record) => record.id);
  assert.deepEqual([progress.done, restarts.length, new Set(restarts).size], [5, 5, 5]);
  assert.deepEqual(
    progress.restarted?.map((each) => each.id),
    restarts,
  );
});

test("a running job keeps its links after its audit entry is removed", async (t) => {
  const { log, id } = await interruptedRestart();
  const engine = await engineAfter(log);
  const swept = Promise.withResolvers<void>();
  t.mock.method(engine, "pause", (priority) => (priority === "urgent" ? swept.promise : undefined));
  const actions = bulkActions(engine);
  await new AuditLog(engine, { keptMs: 0, entriesMax: 0 }).sweep((entryId) => actions.isRunning(entryId));
  swept.resolve();
  while (!actions.get(id).finished) await nextTurn();
  assert.equal(engine.log.flatMap(restartsIn).length, 5);
});

test("the search reports its matches while it runs, and ends when the job is stopped", async (t) => {
  const engine = await shop();
  await ordered(engine);
  const actions = bulkActions(engine);
  const operator = { role: "operator" } as const;
  const order = {
    request: parseCallAction("cancel", {}),
    filter: { service: "orders" },
    dryRun: true,
    limit: 10,
    repeat: false,
    operator,
  };
  const reported: number[] = [];
  t.mock.method(engine.store, "searchInvocations", async () => {
    reported.push(actions.list()[0].matched);
    return [];
  });
  const complete = await actions.start(order);
  while (!complete.finished) await nextTurn();
  assert.deepEqual(reported, [1]);

  const stopped = await actions.stop((await actions.start(order)).id, operator);
  while (!stopped.finished) await nextTurn();
  assert.equal(reported.length, 1, "the stopped job does not search the store");
});

test("an older server cannot read the position of a job that was interrupted within a slice", async () => {
  const { log, id } = await interruptedRestart();
  const key = `job-places/${id}`;
  const text = readDocument((await engineAfter(log)).tables, key) ?? assert.fail("no position is stored");
  const released = new DocumentCodec({ name: "position", shape: shape.object({ next: shape.number }) });
  assert.throws(() => released.read(key, text), { code: "document-unreadable" });
});
