/**
 * Tests the routing facts, cleared keys and restarts of format 10. `testing/routing-history.ts` wrote the fixtures, and ran on
 * release 0.6.0 for `10-released`.
 */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";

import { isSameHandler, verifyTables } from "@holdfast/engine";
import { event } from "@holdfast/sdk";
import { TemporaryDirectory } from "@holdfast/testkit";

import { inspectDataDirectory } from "./doctor.ts";
import { openHistory } from "./testing/routing-history.ts";

function copyOfFixture(format: string): TemporaryDirectory {
  const directory = new TemporaryDirectory();
  cpSync(new URL(`fixtures/data-format-${format}-routing`, import.meta.url), directory.path, {
    recursive: true,
  });
  return directory;
}

for (const format of ["10", "10-released"]) {
  test(`retirements, renames and stopped triggers of format ${format} stay in effect`, async () => {
    using directory = copyOfFixture(format);
    const { problems, store } = await inspectDataDirectory(directory.path);
    assert.deepEqual([problems, store.format], [[], 10]);
    await using opened = await openHistory(directory.path);
    const { client, engine, steps } = opened;
    for (const { place, services } of opened.places) {
      await assert.rejects(client.send(services.coupons.on, 1), { hint: /services reinstate/ });
      assert.ok(isSameHandler(engine.tables.routingFacts.renames, `${place}_store/on`, `${place}_shop/on`));
      await client.emit(event(place), 2);
      await opened.advance(0);
      assert.deepEqual(steps.splice(0), [`${place} shop`]);
    }
    assert.deepEqual(
      engine.tables.events.log.lostSubscriptions.map(({ subscribers, missed }) => [...subscribers, missed]),
      [
        ["checkpoint_wallet/on", 2],
        ["log_wallet/on", 2],
      ],
    );
  });

  test(`cleared keys of format ${format} have no rows, and their state versions stay reserved`, async () => {
    using directory = copyOfFixture(format);
    await using opened = await openHistory(directory.path);
    const { meta, objects } = opened.engine.tables;
    assert.deepEqual([...objects.all()], []);
    assert.deepEqual(
      [meta.deletedStateVersion, meta.clearedServices],
      [2, ["checkpoint_carts", "log_carts"]],
    );
  });

  test(`restarts of format ${format} continue, and keep the idempotency keys of their failures`, async () => {
    using directory = copyOfFixture(format);
    await using opened = await openHistory(directory.path);
    await opened.advance(2 * 3_600_000);
    for (const { services } of opened.places)
      assert.equal(
        await opened.client.call(services.orders.place, undefined, { idempotencyKey: "order" }),
        "shipped",
      );
    assert.deepEqual(opened.steps.toSorted(), ["checkpoint ship", "log ship"]);
    assert.deepEqual(verifyTables(opened.engine.tables).problems, []);
  });
}
