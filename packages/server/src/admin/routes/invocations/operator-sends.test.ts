/** Tests that operators can start invocations, settle pending decisions, and route calls back to an earlier version. */

import assert from "node:assert/strict";
import { after, before, it } from "node:test";

import type { DecisionInfo } from "@holdfast/protocol";
import { service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { createTestEngine } from "../../../hosts/embedded/test-engine.ts";
import { rowOf } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { assertProblem } from "../../../ingress/testing/ingress-harness.ts";
import { manifestOf } from "../../../runtime/engine/testing/fake-engine.ts";
import { loadWaitContext } from "../../operations/invocations/invocation-view.ts";
import { awaitedInputDetailFields } from "../../operations/invocations/pending-decisions.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start({ token: "secret" });
});
after(() => harness.close());

const authorized = { headers: { authorization: "Bearer secret", "x-own": "1" } };
const send = (path: string, input?: unknown) => harness.send("POST", path, input, authorized);

it("a send is validated as on the ingress, can reach private handlers, and stores no headers", async () => {
  const sent = await send("/services/Greeter/handlers/hidden/send", { name: "ada" });
  assert.deepEqual([sent.status, sent.json.status], [202, "Accepted"]);
  const { json } = await harness.get(`/invocations/${sent.json.invocationId}`, authorized);
  assert.deepEqual(json.headers, []);
  assert.deepEqual(json.journal[0].value.json, { name: "ada" });

  const rejected = await send("/services/Greeter/handlers/greet/send", {});
  assertProblem(rejected, 400, "input-invalid", "admin");
  assert.equal(rejected.json.details.problems[0].message, 'Instance does not have required property "name".');
  assertProblem(await send("/services/Greeter/handlers/gret/send"), 404, "handler-not-found", "admin");
  assertProblem(await send("/services/Counter/handlers/add/send"), 400, "key-missing", "admin");
  assertProblem(await send("/services/Greeter/handlers/echo/send?delay=soon"), 400, "delay-invalid", "admin");
  const run = "/services/Deploy/handlers/run/send?key=k";
  assertProblem(await send(`${run}&idempotencyKey=x`), 400, "idempotency-key-not-allowed", "admin");
});

it("a send accepts a key, a delay and an idempotency key, including non-ASCII characters", async () => {
  const query = new URLSearchParams({ key: "a/b שלום", delay: "3d", idempotencyKey: "ключ" });
  const path = `/services/Counter/handlers/add/send?${query}`;
  const first = await send(path);
  assert.equal(Date.parse(first.json.executionTime), harness.engine.time + 3 * 86_400_000);
  assert.equal(harness.engine.tables.invocations.get(first.json.invocationId)?.target.key, "a/b שלום");
  const second = await send(path);
  assert.deepEqual(
    [second.json.status, second.json.invocationId],
    ["PreviouslyAccepted", first.json.invocationId],
  );
  assertProblem(await harness.send("POST", path), 401, "unauthorized", "admin");
});

const Approval = z.object({ ok: z.boolean() }).describe("Ship it?");
const release = workflow("release", { promises: { approval: Approval, later: z.string() } }, async (ctx) =>
  ctx.promise("approval").get({ timeout: "2d" }),
);
const ask = service("ask", { person: async (ctx) => ctx.awakeable().promise });

it("a decision includes its schema and its deadline", async () => {
  await using engine = await createTestEngine({ services: [release, ask], log: () => {} });
  const decisions = async (id: string): Promise<readonly DecisionInfo[]> => {
    await engine.settle();
    const row = rowOf(engine, id);
    return awaitedInputDetailFields(await loadWaitContext(engine.engine, [row]), row).decisions ?? [];
  };
  const { invocationId: flow } = await engine.send(release, "k");
  const [approval, ...others] = await decisions(flow);
  assert.deepEqual([approval?.promise, others.length], ["approval", 0]);
  assert.match(JSON.stringify(approval?.schema), /"description":"Ship it\?"/);
  const left = Date.parse(approval?.until ?? "") - Date.parse(approval?.since ?? "");
  assert.equal(left, 2 * 86_400_000);
  const { invocationId: asking } = await engine.send(ask.person);
  assert.match((await decisions(asking))[0]?.awakeable ?? "", /^sign_1/);
});

it("an earlier deployment can receive new calls again, unless it is unreachable", async () => {
  const register = (url: string, rest: object = {}) => send("/deployments", { url, ...rest });
  const [older, newer] = ["http://localhost:7101", "http://localhost:7102"];
  const handlers = ["a", "b"].map((name) => ({ name, kind: "plain" as const }));
  harness.engine.endpoints.set(
    older,
    manifestOf([{ name: "Shop", kind: "service", handlers: handlers.slice(0, 1) }]),
  );
  harness.engine.endpoints.set(newer, manifestOf([{ name: "Shop", kind: "service", handlers }]));
  const { id } = (await register(older)).json.deployment;
  await register(newer);
  assertProblem(await register(older, { force: true }), 409, "breaking-change", "admin");
  assert.equal((await register(older, { force: true, breaking: true })).status, 200);
  assert.equal(harness.engine.tables.service("Shop")?.deployment, id);
  await register(newer, { force: true });
  harness.engine.endpoints.delete(older);
  const unreachable = await register(older, { force: true, breaking: true });
  assert.equal(unreachable.json.error, "deployment-unreachable");
  assert.notEqual(harness.engine.tables.service("Shop")?.deployment, id);
});

it("a deployment can move to an address that serves the same handlers", async () => {
  const [present, there, other] = [7201, 7202, 7203].map((port) => `http://localhost:${port}`) as [
    string,
    string,
    string,
  ];
  const manifest = manifestOf([{ name: "Post", kind: "service", handlers: [{ name: "a", kind: "plain" }] }]);
  harness.engine.endpoints.set(present, manifest).set(there, manifest);
  harness.engine.endpoints.set(other, manifestOf([{ name: "Post", kind: "service", handlers: [] }]));
  const { id } = (await send("/deployments", { url: present })).json.deployment;
  const move = (url: string, rest: object = {}) =>
    harness.send("PATCH", `/deployments/${id}`, { url, ...rest }, authorized);
  assertProblem(await move(other), 422, "deployment-incompatible", "admin");
  assert.equal((await move(there, { dryRun: true })).json.url, there);
  assert.equal(harness.engine.tables.deployments.get(id)?.url, present);
  assert.equal((await move(`${there}/`)).json.url, there);
  assert.equal(harness.engine.tables.deployments.get(id)?.url, there);
});
