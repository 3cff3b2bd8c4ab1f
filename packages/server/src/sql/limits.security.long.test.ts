/** Tests the query limits on time, rows, memory and concurrency. */

import assert from "node:assert/strict";
import { channel } from "node:diagnostics_channel";
import { after, describe, it } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { QueryHarness } from "./testing/query-harness.ts";

const greeter = service("greeter", { greet: async (_ctx, name: string) => `hello ${name}` });

const TIME_LIMIT_MS = 1_500;
const MIB = 1024 * 1024;
const limits = {
  "query.timeLimit": TIME_LIMIT_MS,
  "query.rowsMax": 1_000,
  "query.resultBytesMax": MIB,
  "query.memoryBytesMax": 256 * MIB,
  "query.runningMax": 2,
  "query.waitingMax": 2,
};

const harness = await QueryHarness.start({ after }, [greeter], limits);
await harness.call("/greeter/greet", "Ada");
// The timeout also covers the checkpoint before a query, and the first checkpoint has to start the store's thread.
await harness.server.engine.checkpoint();
/** Queries run at low priority. On a busy machine, a short timeout would abort them before they reach another limit. */
const untimed = await QueryHarness.start({ after }, [], { ...limits, "query.timeLimit": "1h" });

/** An endless sequence of numbers that never calls back into JavaScript. */
const ENDLESS = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n)";
const DIGITS = "(VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9))";

describe("a query that exceeds a limit", () => {
  const TOO_LONG = [
    `${ENDLESS} SELECT count(*) FROM n`,
    `SELECT count(*) FROM ${Array.from({ length: 14 }, (_, index) => `${DIGITS} AS t${index}`).join(", ")}`,
    `${ENDLESS} SELECT * FROM n WHERE x < 0`,
    "SELECT count(*) FROM sys_invocation a, sys_invocation b WHERE (WITH RECURSIVE n(x) AS (SELECT a.id UNION ALL SELECT x FROM n) SELECT count(*) FROM n) > 0",
  ];
  for (const sql of TOO_LONG) {
    it(`is aborted on time while the engine keeps serving: ${sql.slice(0, 60)}…`, async () => {
      const rejected = harness.refusal(sql);
      let calls = 0;
      let isOver = false;
      void rejected.then(() => (isOver = true));
      while (!isOver) {
        assert.equal(await harness.call("/greeter/greet", "Bo"), "hello Bo");
        calls += 1;
      }
      const { error, message } = await rejected;
      assert.equal(error, "query-limit-exceeded", message);
      assert.match(message, /query\.timeLimit of 1500/);
      assert.ok(calls > 5, `${calls} calls were served`);
      // The short timeout also applies to the next query and its checkpoint.
      await harness.server.engine.checkpoint();
      const next = await until(async () => {
        const body = await (await harness.post({ query: "SELECT 1 AS one" })).json();
        return body.error !== "query-limit-exceeded" && body;
      });
      assert.deepEqual(next.rows, [{ one: 1 }]);
    });
  }

  const TOO_LARGE: ReadonlyArray<readonly [sql: string, limit: RegExp]> = [
    [`${ENDLESS} SELECT x FROM n`, /query\.rowsMax of 1000/],
    [`${ENDLESS} SELECT printf('%100000d', x) AS text FROM n`, /query\.resultBytesMax/],
    ["SELECT zeroblob(900000) AS doubled", /query\.resultBytesMax/],
    [`${ENDLESS} SELECT x, zeroblob(1000000) AS b FROM n ORDER BY x DESC`, /query\.memoryBytesMax/],
  ];
  for (const [sql, limit] of TOO_LARGE) {
    it(`is aborted with the name of the limit: ${sql.slice(sql.indexOf("SELECT x") + 1).slice(0, 60)}…`, async () => {
      const { message } = await untimed.refusal(sql);
      assert.match(message, limit);
    });
  }

  it("is aborted when it concatenates an endless string", async () => {
    // SQLite can stop growing the string and keep reading rows, so this query needs the timeout.
    const sql = `${ENDLESS} SELECT length(group_concat(printf('%1000000d', x), '')) FROM n`;
    assert.match((await harness.refusal(sql)).message, /query\.(?:memoryBytesMax|timeLimit)|too big/);
  });
});

describe("concurrent queries", () => {
  it("are queued up to a limit, and the rest are rejected", async () => {
    const slow = `${ENDLESS} SELECT count(*) FROM n`;
    const answers = await Promise.all(Array.from({ length: 7 }, () => harness.refusal(slow)));
    const errors = answers.map(({ error }) => error as string);
    assert.equal(errors.filter((error) => error === "overloaded").length, 3);
    assert.equal(errors.filter((error) => error === "query-limit-exceeded").length, 4);
    assert.match(answers.find(({ error }) => error === "overloaded")?.["message"], /2 queries are running/);
  });
});

it("the server aborts a query when its client disconnects", async (t) => {
  const own = await QueryHarness.start(t, [], { "query.timeLimit": "1h", "query.runningMax": 1 });
  const asked = new AbortController();
  // The server passes the query to its process in the same tick in which it starts that process.
  const processes = channel("child_process");
  const disconnect = (): void => void setImmediate(() => asked.abort());
  processes.subscribe(disconnect);
  t.after(() => processes.unsubscribe(disconnect));
  const gone = fetch(`${own.server.adminUrl}/query`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ query: `${ENDLESS} SELECT count(*) FROM n` }),
    signal: asked.signal,
  });
  await assert.rejects(gone);
  // Only one query runs at a time, and the first would have run for an hour.
  assert.deepEqual(await own.rows("SELECT 1 AS a"), [{ a: 1 }]);
});
