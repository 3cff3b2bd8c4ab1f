import assert from "node:assert/strict";
import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { QueryHarness, type Row } from "./testing/query-harness.ts";
import { startWorld } from "./testing/query-world.ts";
import { generateSqlDocs } from "./testing/sql-docs.ts";
import { sqlViews } from "./views/views.ts";

test("docs/reference/sql.md matches the view definitions", () => {
  assertGenerated("docs/reference/sql.md", generateSqlDocs());
});

test("every column of every view can be selected on an empty server", async (t) => {
  const harness = await QueryHarness.start(t);
  for (const { name } of sqlViews) assert.deepEqual(await harness.rows(`SELECT * FROM ${name}`), []);
});

test("every example query in docs/reference/sql.md returns the rows that it describes", async (t) => {
  const { harness, ids } = await startWorld(t);
  // Replace the values in the examples with values that exist in this test world.
  const present = [
    ["ago('1h')", "now()"],
    ["'checkout'", "'flow'"],
    ["inv_1bcDe", ids.forwarding],
    ["'cart'", "'counter'"],
    ["'ada'", "'forwarded'"],
    ["ada@example.com", "Ada"],
  ] as const;
  const examples = [...generateSqlDocs().matchAll(/```sql\n([^`]*)```/g)];
  assert.equal(examples.length, 8);
  const found: Row[][] = [];
  for (const [, query = ""] of examples)
    found.push(await harness.rows(present.reduce((text, [from, to]) => text.replaceAll(from, to), query)));
  const [stuck = [], inputs = [], slow = [], failing = [], groups = [], locks = [], begun = [], state = []] =
    found;
  assert.deepEqual(
    new Set(stuck.map(({ id }) => id)),
    new Set([ids.suspended, ids.backingOff, ids.paused, ids.workflow]),
  );
  assert.deepEqual(
    inputs.map(({ id }) => id),
    [ids.success],
  );
  assert.deepEqual(new Set(slow.map(({ name }) => name)), new Set(["first", "greeting"]));
  assert.deepEqual(
    failing.map(({ target_handler_name: handler, invocations, attempts }) => [
      handler,
      invocations,
      attempts,
    ]),
    [["stumble", 1, 1]],
  );
  assert.ok(groups.some(({ failure }) => /not yet/.test(String(failure))));
  assert.ok(groups.every(({ failure_group: id }) => /^fail_\w{11}$/.test(String(id))));
  assert.deepEqual(
    locks.map(({ service_key: key, holder, waiting }) => [key, holder, waiting]),
    [["k", ids.holding, 1]],
  );
  assert.deepEqual(
    begun.map(({ target }) => target),
    ["flow/forward", "counter/forwarded/add"],
  );
  assert.deepEqual(
    state.map(({ key }) => key),
    ["note", "total"],
  );
});
