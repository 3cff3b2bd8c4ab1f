import assert from "node:assert/strict";
import { it } from "node:test";

import { planPushdown } from "./query-pushdown.ts";

const STATUS = 'SELECT "id", "status" FROM "sys_invocation"';
const SEARCH = `FROM "sys_journal" WHERE (payload_contains(raw, 'a'))`;
const PLANS = {
  "SELECT id FROM sys_journal WHERE payload_contains(raw, 'a')": `SELECT "id", CAST('a' AS BLOB) ${SEARCH}`,
  "SELECT 1 FROM sys_journal WHERE payload_contains(raw, 'a') ORDER BY raw": `SELECT "raw" ${SEARCH}`,
  "SELECT 1 FROM sys_journal WHERE NOT payload_contains(raw, 'a')": `SELECT "raw" FROM "sys_journal" WHERE (NOT payload_contains(raw, 'a'))`,
  "SELECT 1 FROM sys_service": "",
  "SELECT count(*) FROM sys_inbox": 'SELECT NULL FROM "sys_inbox"',
  "SELECT i.id FROM sys_invocation i WHERE i.status = 'a' AND random() > 0 AND id BETWEEN 'a' AND 'b'": `${STATUS} WHERE (status = 'a') AND (id BETWEEN 'a' AND 'b')`,
  "SELECT id FROM sys_invocation WHERE status = 'a' AND id = 'b' OR random() > 0": STATUS,
  "SELECT id FROM sys_invocation WHERE CASE WHEN random() AND status AND 1 THEN 1 END": STATUS,
  "SELECT id FROM sys_invocation WHERE status = 'a' UNION SELECT id FROM sys_invocation": STATUS,
  "SELECT id FROM sys_invocation WHERE status = 'a' AND id IN (SELECT id FROM sys_invocation WHERE id > 'b')": `${STATUS} WHERE (status = 'a') OR (id > 'b')`,
  "SELECT id FROM sys_service s LEFT JOIN sys_invocation i ON 1 WHERE i.status IS NULL": STATUS,
  "SELECT id FROM sys_invocation i RIGHT JOIN sys_service s ON 1 WHERE i.status IS NULL": STATUS,
  "SELECT status FROM sys_invocation i JOIN sys_deployment d ON 1 WHERE d.id = 'a' LIMIT 1": STATUS,
  "SELECT id, status FROM sys_invocation ORDER BY id DESC LIMIT 5": `${STATUS} ORDER BY id DESC LIMIT 5`,
  "SELECT id, status FROM sys_invocation ORDER BY id LIMIT 5 OFFSET 5": STATUS,
  "SELECT id, status FROM sys_invocation WHERE random() > 0 LIMIT 5": STATUS,
  "SELECT id status FROM sys_invocation ORDER BY status LIMIT 5": STATUS,
  "SELECT DISTINCT id, status FROM sys_invocation LIMIT 5": STATUS,
  "SELECT max(id), status FROM sys_invocation LIMIT 5": STATUS,
  "SELECT id FROM sys_invocation, w WHERE NOT (w.end > 1 AND status = 'a')": STATUS,
  "SELECT id FROM sys_invocation, w WHERE status = 'a' AND (w.end > 1) OR w.x": STATUS,
  "SELECT id FROM sys_invocation, w WHERE status = 'a' AND w.window > 1 OR w.x": STATUS,
  "SELECT id FROM sys_invocation WHERE status = 'a' WINDOW w AS ()": `${STATUS} WHERE (status = 'a')`,
  "SELECT id FROM sys_invocation WHERE random() BETWEEN 1 BETWEEN 0 AND 1 AND status": STATUS,
  "SELECT id, status AS text FROM sys_invocation WHERE text = 'a' AND CAST(id AS text) = 'b'": `${STATUS} WHERE (CAST(id AS text) = 'b')`,
  "SELECT id FROM 'sys_invocation' WHERE EXISTS (SELECT 1 FROM sys_invocation WHERE status = 'a')": STATUS,
  "SELECT id FROM sys_invocation 'i' WHERE sys_invocation.status = 'a'": STATUS,
  "SELECT 1 FROM (SELECT 'A' COLLATE NOCASE AS id) JOIN sys_invocation i USING (id) WHERE id = 'A' AND i.status = 'b'": `${STATUS} WHERE (status = 'b')`,
  "SELECT id FROM sys_invocation WHERE status > datetime('now', '-1 hour') ORDER BY status LIMIT 5": STATUS,
  "SELECT id FROM sys_invocation WHERE strftime('%s', status) < unixepoch() AND date(status) > strftime('%Y', id)": `${STATUS} WHERE (date(status) > strftime('%Y', id))`,
};

for (const [statement, expected] of Object.entries(PLANS)) {
  it(`plans ${statement}`, () => {
    const plans = planPushdown(statement, []).map(({ sql }) => sql.replaceAll(/ +/g, " ").trim());
    assert.equal(plans.join(), expected);
  });
}

it("passes only the parameters of the conditions that a partition applies", () => {
  const [plan] = planPushdown("SELECT ? FROM sys_invocation WHERE random() > ? AND id = ? LIMIT ?", [
    1,
    2,
    "a",
    4,
  ]);
  assert.deepEqual(plan.parameters, ["a"]);
});
