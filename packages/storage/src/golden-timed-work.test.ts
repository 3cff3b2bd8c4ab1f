/**
 * Tests schedules, queued calls and cancellations that the last release of format 6 left in flight. `testing/timed-work.ts`
 * wrote the fixture.
 */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";

import { verifyTables } from "@holdfast/engine";
import { TemporaryDirectory } from "@holdfast/testkit";

import { inspectDataDirectory } from "./doctor.ts";
import { EXPRESSIONS, openAt, PLACES, STOPPED_AT } from "./testing/timed-work.ts";

function copyOfFixture(): TemporaryDirectory {
  const directory = new TemporaryDirectory();
  cpSync(new URL("fixtures/data-format-6-timed", import.meta.url), directory.path, { recursive: true });
  return directory;
}

/** Returns the steps that start with this prefix, with the prefix removed. */
function stepsOf(steps: readonly string[], prefix: string): string[] {
  return steps.filter((step) => step.startsWith(`${prefix} `)).map((step) => step.slice(prefix.length + 1));
}

test("the log of format 6 replays to the statuses that its writer had", async () => {
  using directory = copyOfFixture();
  const { problems, tables, store } = await inspectDataDirectory(directory.path);
  assert.deepEqual([problems, store.format], [[], 6]);
  assert.deepEqual(tables?.byStatus, {
    "backing-off": 4,
    completed: 18,
    queued: 2,
    ready: 8,
    scheduled: 4,
    suspended: 2,
  });
});

test("debounced, rate-limited, backfilled and cancelled work of format 6 continues", async () => {
  using directory = copyOfFixture();
  await using opened = await openAt(directory.path, STOPPED_AT);
  await opened.advance(20 * 60_000);
  const { steps, client, engine } = opened;
  for (const place of PLACES) {
    assert.deepEqual(stepsOf(steps, `${place} rate`), ["urgent", "plain"]);
    assert.deepEqual(stepsOf(steps, `${place} debounced`), ["new"]);
    assert.deepEqual(stepsOf(steps, `${place} delayed`), ["new"]);
    assert.deepEqual(stepsOf(steps, `${place}.backfill`), [
      "2029-12-30T03:00:00.000Z",
      "2029-12-31T03:00:00.000Z",
    ]);
    assert.deepEqual(stepsOf(steps, `${place}.six-fields`), ["2030-01-01T00:12:00.000Z"]);
    assert.equal(new Set(stepsOf(steps, `${place}.upper-case`)).size, 20);
    assert.deepEqual(stepsOf(steps, `release ${place}`).toSorted(), ["cancelled", "replaced"]);
    assert.deepEqual(stepsOf(steps, `enter ${place}`), ["cancelled"]);
  }
  assert.equal(new Set(steps).size, steps.length, "no step is executed twice");
  assert.equal(stepsOf(steps, "declared").length, 10);
  const { counts, times } = await client.schedules.get("jobs/declared");
  assert.deepEqual([counts, times.length], [{ ran: 13, skipped: 0, missed: 0 }, 13]);
  const live = [...engine.tables.invocations.all()].filter(([, row]) => row.status !== "completed");
  assert.deepEqual(live.map(([, { target, status }]) => `${target.key} ${status}`).toSorted(), [
    " suspended",
    "checkpoint replaced suspended",
    "log replaced suspended",
  ]);
  assert.deepEqual(verifyTables(engine.tables).problems, []);
});

test("stored schedules of format 6 keep running after an outage, whatever their expression", async () => {
  using directory = copyOfFixture();
  // Monday the 7th matches the day and the weekday of "day-step".
  await using opened = await openAt(directory.path, Date.parse("2030-01-07T14:30:10Z"));
  await opened.advance(1_000);
  for (const place of PLACES) {
    const newest = Object.keys(EXPRESSIONS).map((name) => [
      name,
      stepsOf(opened.steps, `${place}.${name}`).at(-1),
    ]);
    assert.deepEqual(Object.fromEntries(newest), {
      "six-fields": "2030-01-07T14:12:00.000Z",
      "day-step": "2030-01-07T06:00:00.000Z",
      "upper-case": "2030-01-07T14:30:00.000Z",
      abbreviation: "2030-01-07T14:00:00.000Z",
    });
  }
  const { items } = await opened.client.schedules.list();
  assert.equal(items.length, 11);
  for (const { name } of items)
    assert.notEqual((await opened.client.schedules.get(name)).next.length, 0, name);
});
