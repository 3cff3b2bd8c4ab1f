/**
 * Tests bulk jobs, audit entries and history in the format of release 0.3. That release wrote the fixture, which contains
 * a finished purge, and a cancellation of three orders and their callees that was interrupted after the first order. Never
 * edit the fixture.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { encodeMessage, HOUR, MessageType } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { readDocument } from "../runtime/engine/documents.ts";
import { FakeEngine, manifestOf } from "../runtime/engine/testing/fake-engine.ts";
import { AuditLog } from "./operations/audit/audit-log.ts";
import { BulkJobManager } from "./operations/bulk/bulk-actions.ts";
import { TimeSeriesStore } from "./operations/history/time-series-store.ts";

const { now, orders, documents } = JSON.parse(
  readFileSync(new URL("fixtures/documents-version-1.json", import.meta.url), "utf8"),
);
const PURGE = "bulk_106RfkXbM6Ex0ACUSyiNhIZ";
const CANCEL = "bulk_15d9se1jwkM0pOhAshoatTH";
const UNREADABLE = ['{"version":99}', '{"cut', '{"next":"1"}'];

async function open(replaced: Readonly<Record<string, string>> = {}) {
  const engine = await FakeEngine.open();
  engine.time = now;
  const manifest = manifestOf([
    { name: "orders", kind: "service", handlers: [{ name: "place", kind: "plain" }] },
  ]);
  const rest = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };
  await engine.propose({ kind: "register-deployment", id: "dp", url: "http://shop", manifest, ...rest });
  const target = { service: "orders", handler: "place", key: "", kind: "plain" } as const;
  const input = encodeMessage({ type: MessageType.Input, headers: [], value: new Uint8Array(0) });
  const call = { target, input, inputHash: 0, idempotencyKey: undefined, startAt: 0 };
  for (const id of orders)
    await engine.propose({ kind: "invoke", id, ...call, source: { kind: "ingress", id: "" } });
  const stored = Object.entries({ ...documents, ...replaced }).map(([key, text]) => ({ key, text }));
  await engine.propose({ kind: "keep-documents" }, stored);
  const errors: string[] = [];
  const report = (error): void => void errors.push(error.code);
  const audit = new AuditLog(engine, { keptMs: HOUR, entriesMax: 10 });
  return {
    engine,
    errors,
    audit,
    history: new TimeSeriesStore(engine, report),
    startJobs: () => new BulkJobManager({ engine, audit, onInternalError: report, onAction: () => {} }),
    cancelled: () => engine.proposed.flatMap((body) => (body.kind === "cancel" ? [body.id] : [])),
  };
}

test("a bulk job from release 0.3 resumes at its stored position", async () => {
  const { engine, errors, startJobs, cancelled } = await open();
  const jobs = startJobs();
  await until(() => jobs.get(CANCEL).finished, "the job has finished");
  assert.deepEqual([jobs.get(CANCEL).done, cancelled(), errors], [6, orders.slice(1), []]);
  assert.equal(jobs.get(PURGE).failed.length, 3);
  assert.equal(JSON.parse(readDocument(engine.tables, `jobs/${CANCEL}`)).version, 1);
});

test("a bulk job with an unreadable document is reported, does not run, and is not overwritten", async () => {
  for (const key of [`jobs/${CANCEL}`, `job-places/${CANCEL}`, `job-plans/${CANCEL}/through/000000`])
    for (const text of UNREADABLE) {
      const { engine, errors, startJobs } = await open({ [key]: text });
      const records = engine.log.length;
      const jobs = startJobs();
      await until(() => errors.length > 0, "the error is reported");
      await engine.pause();
      assert.deepEqual([errors, engine.log.length], [["document-unreadable"], records]);
      assert.ok(jobs.get(PURGE).finished);
      if (key.startsWith("jobs/")) assert.throws(() => jobs.get(CANCEL), { code: "document-unreadable" });
      else assert.ok(jobs.get(CANCEL).stopped.includes(key));
    }
});

test("audit entries from release 0.3 are listed", async () => {
  const { items } = await (await open()).audit.list({}, { limit: 10 });
  assert.deepEqual(
    items.map(({ name, action, outcome }) => [name, action, outcome]),
    [
      ["ada", "cancel many", "begun"],
      ["ada", "purge many", "0 done, 3 refused"],
    ],
  );
});

test("an unreadable audit entry is listed as a placeholder with any filter, and is removed only by retention", async () => {
  const key = "audit/0998106543999999-999999998-0";
  const { engine, audit } = await open({ [key]: UNREADABLE[0] });
  const listed = async (filter) => (await audit.list(filter, { limit: 10 })).items;
  assert.deepEqual((await listed({})).map(({ action }) => action).toSorted(), ["cancel many", "unreadable"]);
  const [placeholder, ...others] = await listed({ name: "bob" });
  assert.deepEqual([placeholder.role, placeholder.target, others], ["unknown", key, []]);
  assert.match(placeholder.detail, /version 99/);
  await audit.sweep();
  assert.equal(readDocument(engine.tables, key), UNREADABLE[0]);
  engine.time += 2 * HOUR;
  await audit.sweep();
  assert.equal(readDocument(engine.tables, key), undefined);
});

test("history from release 0.3 is read and extended", async () => {
  const { history } = await open();
  history.add(now, ["calls", "orders", "place"], 1, 30);
  history.flush();
  assert.deepEqual((await history.read({ from: now - HOUR }, (name) => name)).series, [
    { name: ["calls", "orders", "place"], points: [[now, 4, 150]] },
    { name: ["queue", "cart", 'a "b"'], points: [[now, 1, 7]] },
  ]);
});

test("an unreadable history interval is reported once, and is not overwritten", async () => {
  const key = "history/engine/fine/0001893456000000";
  for (const text of UNREADABLE) {
    const { engine, errors, history } = await open({ [key]: text });
    history.add(now, ["calls"], 1);
    history.flush();
    assert.deepEqual((await history.read({ from: now - HOUR }, (name) => name)).series, []);
    assert.equal((await history.read({ from: now - 48 * HOUR }, (name) => name)).series.length, 3);
    assert.deepEqual([errors, readDocument(engine.tables, key)], [["document-unreadable"], text]);
  }
});
