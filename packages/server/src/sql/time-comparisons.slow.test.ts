/** Tests that times compare chronologically, regardless of their format. */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";

import { service } from "@holdfast/sdk";

import { QueryHarness, type Row } from "./testing/query-harness.ts";

const mail = service("mail", { deliver: async () => "sent" });

const harness = await QueryHarness.start({ after }, [mail]);
await harness.call("/mail/deliver");
const [{ created_at: createdAt }] = await harness.rows("SELECT created_at FROM sys_invocation");

async function count(condition: string, parameters: readonly string[] = []): Promise<Row[string]> {
  const [row] = await harness.rows(
    `SELECT count(*) AS n FROM sys_invocation AS i WHERE ${condition}`,
    parameters,
  );
  return row?.["n"];
}

/** Formats a time in the usual SQL style: with a space, in whole seconds and without an offset. */
function plain(at: number): string {
  return new Date(at).toISOString().slice(0, 19).replace("T", " ");
}

describe("a time column", () => {
  it("compares correctly with every time format", async () => {
    const at = Date.parse(createdAt);
    const [earlier, later] = [at - 2_000, at + 2_000];
    const forms: ReadonlyArray<(time: number) => string> = [
      (time) => `'${plain(time)}'`,
      (time) => `'${new Date(time).toISOString()}'`,
      (time) => `'${plain(time)}Z'`,
      (time) => `'${plain(time + 3_600_000)}+01:00'`,
      (time) => `'${plain(time - 5_400_000).replace(" ", "T")}.5-0130'`,
      (time) => `datetime('${plain(time)}')`,
      (time) => `datetime(${Math.round(time / 1_000)}, 'unixepoch')`,
      (time) => `to_timestamp(${time / 1_000})`,
      (time) => `(SELECT datetime('${plain(time)}'))`,
      (time) => `CASE WHEN 1 = 1 THEN '${plain(time)}' END`,
    ];
    for (const form of forms) {
      const conditions = [
        [`created_at > ${form(earlier)}`, 1],
        [`created_at > ${form(later)} OR status = 'x'`, 0],
        [`i.created_at < ${form(later)} AND status = 'completed'`, 1],
        [`NOT created_at < ${form(earlier)}`, 1],
        [`${form(earlier)} <= "created_at"`, 1],
        [`created_at BETWEEN ${form(earlier)} AND ${form(later)} AND TRUE`, 1],
        [`created_at NOT BETWEEN ${form(earlier)} AND ${form(later)}`, 0],
        [`coalesce(scheduled_at, created_at) < ${form(earlier)}`, 0],
        [`datetime(created_at) > ${form(earlier)}`, 1],
      ] as const;
      const counts = conditions.map(
        ([condition]) => `SELECT count(*) AS n FROM sys_invocation AS i WHERE ${condition}`,
      );
      const found = await harness.rows(counts.join(" UNION ALL "));
      assert.deepEqual(
        found.map(({ n }, at) => [conditions[at][0], n]),
        conditions,
      );
    }
    assert.equal(await count("created_at > ? AND created_at < ?", [plain(earlier), plain(later)]), 1);
    const renamed = `SELECT begun FROM (SELECT created_at AS begun FROM sys_invocation) WHERE begun > '${plain(later)}'`;
    assert.deepEqual(await harness.rows(renamed), []);
  });

  it("compares correctly with the current time, with dates and with other times", async () => {
    for (const [condition, expected] of [
      ["created_at > datetime('now', '+1 minute')", 0],
      ["created_at < datetime('now', '+1 minute')", 1],
      ["created_at > now() - interval '1' hour AND created_at > now() - interval '1 hour'", 1],
      [`created_at >= '${createdAt.slice(0, 10)}'`, 1],
      [`created_at < '${createdAt.slice(0, 10)}'`, 0],
      ["created_at > '1970-01-01 00:00:00'", 1],
      ["date(created_at) = date(modified_at)", 1],
      ["completed_at >= i.created_at", 1],
      ["julianday(completed_at) - julianday(created_at) < 1", 1],
      [`(created_at, id) <= ('${createdAt}', 'z')`, 1],
      ["strftime('%Y', created_at) > '2000'", 1],
    ] as const)
      assert.equal(await count(condition), expected, condition);
  });

  it("cannot be compared with a value that is not a time", async () => {
    for (const [value, shown] of [
      ["1766188800", '"1766188800"'],
      ["'yesterday'", '"yesterday"'],
      ["'2026-13-45 10:00:00'", '"2026-13-45 10:00:00"'],
    ]) {
      const { message, hint } = await harness.refusal(
        `SELECT id FROM sys_invocation WHERE created_at > ${value}`,
      );
      assert.match(String(message), new RegExp(`it compares a time with ${shown}`));
      assert.match(String(hint), /ago\('1h'\)/);
    }
  });

  it("does not affect column names or the values of other columns", async () => {
    const [row = {}] = await harness.rows(
      "SELECT created_at > '2000-01-01 10:00:00', datetime('2000-01-01 10:00:00') AS text FROM sys_invocation",
    );
    assert.deepEqual(row, { "created_at > '2000-01-01 10:00:00'": true, text: "2000-01-01 10:00:00" });
    assert.equal(
      await count("idempotency_key = '2000-01-01 10:00:00' OR target_service_key < '2000-01-01T10:00'"),
      0,
    );
  });
});
