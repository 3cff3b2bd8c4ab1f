import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { until } from "@holdfast/testkit";

import { readDocument } from "../../../runtime/engine/documents.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";
import { AuditLog } from "../audit/audit-log.ts";
import { rollbackDocument, RollbackExecutor } from "./rollback-executor.ts";

/** An order written by release 0.3. It must never change. */
const VERSION_1 = readFileSync(new URL("fixtures/order-1.txt", import.meta.url), "utf8");

test("an order from release 0.3 is read in full, and survives a round trip in the current version", () => {
  const order = rollbackDocument.read("roll-back/1", VERSION_1);
  assert.deepEqual(order, { ...JSON.parse(VERSION_1), services: ["billing", "mail"], newestReleases: {} });
  assert.equal(JSON.parse(rollbackDocument.write(order)).version, 2);
  assert.deepEqual(rollbackDocument.read("roll-back/1", rollbackDocument.write(order)), order);
});

test("an unreadable order is reported and kept, and the other orders are resumed", async (t) => {
  const harness = await AdminHarness.start();
  t.after(() => harness.close());
  const { engine } = harness;
  const [newer, released] = ["roll-back/0", `roll-back/${JSON.parse(VERSION_1).audit.id}`];
  await engine.propose({ kind: "keep-documents" }, [
    { key: newer, text: '{"version":99}' },
    { key: released, text: VERSION_1 },
  ]);
  const codes: string[] = [];
  const audit = new AuditLog(engine, { keptMs: 1_000, entriesMax: 10 });
  void new RollbackExecutor(
    { engine, audit, onInternalError: (error) => codes.push(error.code), onAction() {} },
    t.signal,
  );
  await until(() => readDocument(engine.tables, released) === undefined, "the order has ended");
  assert.deepEqual([codes, readDocument(engine.tables, newer)], [["document-unreadable"], '{"version":99}']);
});
