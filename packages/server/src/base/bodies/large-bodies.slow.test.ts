import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { Worker } from "node:worker_threads";

import { hashJson } from "@holdfast/engine";
import { until } from "@holdfast/testkit";

import { AdminHarness } from "../../admin/testing/admin-harness.ts";
import { assertProblem, IngressHarness } from "../../ingress/testing/ingress-harness.ts";
import { BODY_CHUNKS_MAX, toChunkedBody } from "../http/chunked-body.ts";
import { ReceiveBudget } from "../http/receive-budget.ts";
import { BodyTaskDispatcher } from "./body-task-dispatcher.ts";
import { BodyTaskThread } from "./body-thread.ts";
import { REQUEST_JSON_VALUES_MAX } from "./json-inspection.ts";

const MIB = 1024 * 1024;
const LIMITS = { bodyBytesMax: 8 * MIB, budget: new ReceiveBudget(64 * MIB, "budget") };
const NUMBERS = Array.from({ length: REQUEST_JSON_VALUES_MAX }, (_, index) => index);

test("a large call is validated, hashed and tagged like a small one", async (t) => {
  const harness = await IngressHarness.start(() => LIMITS);
  t.after(() => harness.close());
  await harness.engine.propose({
    kind: "set-tag-paths",
    service: "Greeter",
    handler: "echo",
    paths: { who: "$.name" },
  });
  const headers = { "idempotency-key": "k" };
  const json = { numbers: NUMBERS, name: "Ada" };
  const first = await harness.request("/Greeter/echo", { json, headers });
  assert.equal(first.json.body, JSON.stringify(json));
  const row = harness.engine.tables.invocations.get(harness.lastInvoked());
  assert.equal(row?.inputHash, hashJson(Buffer.from(JSON.stringify(json))));
  assert.deepEqual(row?.extras?.tags, { who: "Ada" });
  const reordered = await harness.request("/Greeter/echo", {
    json: { name: "Ada", numbers: NUMBERS },
    headers,
  });
  assert.equal(reordered.text, first.text);
  assert.equal(
    (await harness.request("/Greeter/echo", { json: NUMBERS, headers })).json.error,
    "idempotency-conflict",
  );
  assertProblem(await harness.request("/Greeter/greet", { json: NUMBERS }), 400, "input-invalid");
  const body = Buffer.from(JSON.stringify(json).slice(0, -1));
  assertProblem(await harness.request("/Greeter/echo", { body }), 400, "body-invalid-json");
  assert.equal(LIMITS.budget.bytes, 0);
});

test("a caller that disconnects during validation does not count as waiting", async (t) => {
  const harness = await IngressHarness.start(() => LIMITS);
  t.after(() => harness.close());
  const { engine, server } = harness;
  const socket = connect(server.port, "127.0.0.1");
  const run = engine.bodies.run.bind(engine.bodies);
  t.mock.method(engine.bodies, "run", async (...task: Parameters<typeof run>) => {
    socket.resetAndDestroy();
    await until(() => server.use.connections === 0);
    return run(...task);
  });
  const body = JSON.stringify(NUMBERS);
  socket.write(
    `POST /Greeter/hang HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
  );
  await until(() => engine.proposed.some(({ kind }) => kind === "invoke"));
  assert.equal(engine.listenerCount, 0);
});

test("a promise with a large value is settled, compared and read", async (t) => {
  const harness = await IngressHarness.start(() => LIMITS);
  t.after(() => harness.close());
  const path = "/restate/promises/Deploy/a/approval";
  const json = { by: NUMBERS };
  const state = { status: "resolved", value: json };
  assertProblem(await harness.request(`${path}/resolve`, { json: NUMBERS }), 400, "input-invalid");
  for (const settled of ["now", "already"])
    assert.deepEqual((await harness.request(`${path}/resolve`, { json })).json, { settled, ...state });
  const other = await harness.request(`${path}/resolve`, { json: { by: 1 } });
  assert.deepEqual(assertProblem(other, 409, "promise-already-completed").details?.["existing"], state);
  assert.deepEqual((await harness.get(path)).json, state);
});

test("a large value that is compared with a small stored one counts toward the limit of the queue", async (t) => {
  const harness = await IngressHarness.start(() => LIMITS);
  t.after(() => harness.close());
  const path = "/restate/promises/Deploy/a/anything/resolve";
  await harness.request(path, { json: 1 });
  const run = t.mock.method(BodyTaskThread.prototype, "run");
  assertProblem(await harness.request(path, { json: NUMBERS }), 409, "promise-already-completed");
  assert.deepEqual(
    run.mock.calls.map(({ arguments: [{ name, body }] }) => [name, body.length > MIB]),
    [
      ["checkValue", true],
      ["promiseResponse", true],
    ],
  );
  const padded = await harness.request(path, { body: Buffer.from("1".padEnd(MIB)) });
  assert.deepEqual(padded.json, { settled: "already", status: "resolved", value: 1 });
});

test("the admin API does not parse a body with many values on the main thread", async (t) => {
  const admin = await AdminHarness.start(LIMITS);
  t.after(() => admin.close());
  const parse = t.mock.method(JSON, "parse");
  const schedule = { name: "n", service: "Greeter", handler: "echo", every: "1d", input: NUMBERS };
  assertProblem(await admin.send("POST", "/schedules", schedule), 400, "schedule-invalid", "admin");
  assertProblem(await admin.send("PUT", "/tags", { paths: NUMBERS }), 400, "request-invalid", "admin");
  const path = "/services/Counter/state/a";
  const entries = Object.fromEntries(NUMBERS.slice(0, 2_500).map((n) => [`k${n}`, n]));
  await admin.send("PUT", path, { entries: { ...entries, old: NUMBERS } });
  await admin.send("PATCH", path, { entries: { added: NUMBERS }, remove: ["old"] });
  assert.ok(parse.mock.calls.every((call) => call.arguments[0].length < MIB));
  assert.deepEqual((await admin.get(path)).json.entries, { ...entries, added: NUMBERS });
});

test("a full queue rejects large bodies until it has room, and never small ones", async () => {
  const bodies = new BodyTaskDispatcher(true, MIB);
  const body = Buffer.from(JSON.stringify(NUMBERS));
  const first = bodies.runOrReject("isPlainStateValue", body, undefined);
  assert.throws(() => bodies.runOrReject("isPlainStateValue", body, undefined), { code: "overloaded" });
  assert.equal(bodies.runOrReject("isPlainStateValue", Buffer.from("1"), undefined), true);
  assert.equal(await first, true);
  const last = bodies.runOrReject("isPlainStateValue", body, undefined);
  bodies.close();
  await assert.rejects(Promise.resolve(last), { code: "shutting-down" });
});

test("a task that crashes the thread does not affect the next task", async () => {
  const bodies = new BodyTaskDispatcher(true);
  const body = Buffer.from(JSON.stringify(NUMBERS));
  const crashing = bodies.run("digestInput", body, undefined as never);
  const next = bodies.run("isPlainStateValue", body, undefined);
  await assert.rejects(Promise.resolve(crashing), TypeError);
  assert.equal(await next, true);
});

test("tasks that are in flight together get their own results, even if one crashes the thread", async () => {
  const bodies = new BodyTaskDispatcher(true);
  const check = (text: string) =>
    bodies.run("isPlainStateValue", Buffer.from(text.padEnd(MIB / 4)), undefined);
  const crash = () => bodies.run("digestInput", Buffer.alloc(MIB / 4), undefined as never);
  const tasks = [check("1"), check("x"), crash(), check("x"), check("2")];
  const outcomes = await Promise.allSettled(tasks.map((task) => Promise.resolve(task)));
  assert.deepEqual(
    outcomes.map((outcome) => (outcome.status === "fulfilled" ? outcome.value : "failed")),
    [true, false, "failed", false, true],
  );
});

test("the chunks of a large call move to the thread without a copy", async (t) => {
  const harness = await IngressHarness.start(() => LIMITS);
  t.after(() => harness.close());
  const run = t.mock.method(BodyTaskThread.prototype, "run");
  const response = await harness.request("/Greeter/echo", { json: NUMBERS });
  assert.equal(response.json.body, JSON.stringify(NUMBERS));
  const { chunks } = run.mock.calls[0].arguments[0].body;
  assert.ok(chunks.length > 1 && chunks.every(({ buffer }) => buffer.detached));
});

test("a chunked body stays whole behind a task that crashes the thread, and without threads", async () => {
  const chunked = () =>
    toChunkedBody(
      ["[1,", "2]"].map((text) => new TextEncoder().encode(text.padEnd(MIB / 4))),
      MIB / 2,
    );
  const bodies = new BodyTaskDispatcher(true);
  const crashing = bodies.run("digestInput", chunked(), undefined);
  const next = bodies.run("isPlainStateValue", chunked(), undefined);
  await assert.rejects(Promise.resolve(crashing), TypeError);
  assert.equal(await next, true);
  assert.equal(new BodyTaskDispatcher(false).run("isPlainStateValue", chunked(), undefined), true);
});

test("chunks are not transferred if they share a buffer, or if there are too many", () => {
  const chunks = Array.from({ length: BODY_CHUNKS_MAX + 1 }, () => new Uint8Array(1));
  assert.equal(toChunkedBody(chunks, chunks.length), undefined);
  assert.equal(toChunkedBody([new Uint8Array(2).subarray(1)], 1), undefined);
});

test("a thread receives several medium bodies in one tick, up to a limit", async (t) => {
  const bodies = new BodyTaskDispatcher(true);
  const body = Buffer.from("1".padEnd(MIB / 4));
  const post = t.mock.method(Worker.prototype, "postMessage");
  const tasks = Array.from({ length: 20 }, async () => bodies.run("isPlainStateValue", body, undefined));
  // Only microtasks run here, so no reply can arrive.
  for (let i = 0; i < 1_000; i++) await Promise.resolve();
  assert.equal(post.mock.callCount(), 8);
  assert.ok((await Promise.all(tasks)).every(Boolean));
});

test("a failure with large data reaches the caller", async (t) => {
  const harness = await IngressHarness.start(() => LIMITS);
  t.after(() => harness.close());
  const json = { code: 422, message: "no", metadata: [["holdfast.data", JSON.stringify(NUMBERS)]] };
  const response = await harness.request("/Greeter/fail", { json });
  assert.deepEqual(assertProblem(response, 422, "invocation-failed", "invocation").details, {
    data: NUMBERS,
  });
});
