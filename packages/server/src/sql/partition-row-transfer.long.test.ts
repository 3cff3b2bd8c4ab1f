import assert from "node:assert/strict";
import { it } from "node:test";

import { object } from "@holdfast/sdk";

import { servePartitions } from "../hosts/standalone/testing/partitions.ts";
import { runQuery } from "./run-query.ts";
import { sqlViews } from "./views/views.ts";

const box = object("box", {
  put: async (ctx, value: string) => ctx.state.set("value", value),
  pass: async (ctx, to: string) => await ctx.call(box.put, to, "passed"),
});
const LIMITS = { timeMs: 30_000, rowsMax: 1_000, resultBytesMax: 1_000_000, memoryBytesMax: 100_000_000 };

it("runs SQL over the rows of all partitions", async (t) => {
  const { adminUrl, ingressUrls, keyIn, servers, stop } = await servePartitions(t, [box], {
    "query.timeLimit": "5m",
  });
  const post = async (url: string, body: unknown) => {
    const headers = { "content-type": "application/json", accept: "application/json" };
    return await (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).text();
  };
  const query = async (text: string, ...parameters) =>
    JSON.parse(await post(`${adminUrl}/query`, { query: text, parameters }));
  for (const partition of [0, 1])
    await post(`${ingressUrls[0]}/box/${keyIn(partition)}/put`, "x".repeat(41_000));
  await post(`${ingressUrls[0]}/box/${keyIn(1)}/pass`, keyIn(2));

  await t.test("joins across partitions, and sees each row and each service once", async () => {
    const { rows } = await query(
      `SELECT a.target AS caller, b.invoked_by_target, (SELECT count(*) FROM sys_invocation) AS invocations,
        (SELECT count(*) FROM state) AS entries, (SELECT count(*) FROM sys_service) AS services
       FROM sys_invocation a JOIN sys_invocation b ON b.invoked_by_id = a.id WHERE b.target_service_key = ?`,
      keyIn(2),
    );
    const caller = `box/${keyIn(1)}/pass`;
    assert.deepEqual(rows, [{ caller, invoked_by_target: caller, invocations: 4, entries: 3, services: 1 }]);
    assert.match(JSON.stringify(await query("SELECT missing FROM state")), /query-invalid/);
  });

  /** Runs the tasks of a query in this process. The request above has brought the stores up to date. */
  const run = (sql: string, options = {}, now = Date.now()) => {
    const chunksOf = (partition: number, rows?: Uint8Array[]) => {
      const chunks = [];
      const { filePath: path } = servers[partition].engine.store;
      const task = { path, sql, parameters: [], format: "json", hidesPayloads: false, limits: LIMITS };
      runQuery({ ...task, ...options, partitions: { count: 3, now, rows } }, (chunk) => chunks.push(chunk));
      return chunks;
    };
    return JSON.parse(Buffer.concat(chunksOf(0, [...chunksOf(1), ...chunksOf(2)])).toString()).rows;
  };

  await t.test("reads all columns of all views, and applies conditions and limits", () => {
    assert.deepEqual(
      run(sqlViews.map(({ name }) => `SELECT 1 FROM (SELECT * FROM ${name}) WHERE 0`).join(" UNION ")),
      [],
    );
    const sql =
      "SELECT * FROM public.sys_invocation WHERE created_at > ago('1h') ORDER BY target DESC LIMIT 3";
    const all = run("SELECT target FROM sys_invocation ORDER BY 1 DESC");
    assert.deepEqual(
      run(sql).map(({ target }) => ({ target })),
      all.slice(0, 3),
    );
  });

  await t.test("uses the same time in all partitions", () => {
    const sql = "SELECT count(*) AS n FROM sys_invocation WHERE created_at < ago('1h')";
    assert.deepEqual([run(sql), run(sql, {}, Date.now() + 7_200_000)], [[{ n: 0 }], [{ n: 4 }]]);
  });

  await t.test("compares a number with text as one partition does", () => {
    assert.deepEqual(run("SELECT count(*) AS n FROM state WHERE key_length = CAST(5 AS TEXT)"), [{ n: 3 }]);
  });

  await t.test("hides payloads in results and in conditions", () => {
    const sql = `SELECT count(value_utf8) AS n FROM state WHERE value_utf8 LIKE '%passed%'`;
    assert.deepEqual([run(sql), run(sql, { hidesPayloads: true })], [[{ n: 1 }], [{ n: 0 }]]);
  });

  await t.test("fails if a partition's rows exceed their limit", () => {
    const options = { limits: { ...LIMITS, memoryBytesMax: 960_000 } };
    assert.throws(() => run("SELECT value FROM state", options), {
      failure: { kind: "export", view: "state", limit: 40_000 },
    });
  });

  await t.test("fails if a partition is unavailable", async () => {
    await stop(2);
    assert.match(JSON.stringify(await query("SELECT count(*) FROM state")), /partition-unavailable/);
  });
});
