/** Tests that the audit log and bulk actions survive any kind of server shutdown. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { CommandHarness, commandsWith } from "./testing/command-harness.ts";

const MANY = 1_200;
const AT_ONCE = 100;
const TOKENS = { "ada:admin": "token of ada", "otto:operator": "token of otto" } as const;

const sleeper = service("sleeper", { nap: async (ctx, duration: "1d") => ctx.sleep(duration) });

const hashed = Object.entries(TOKENS).map(
  ([who, token]) => `${who}=${createHash("sha256").update(token).digest("hex")}`,
);
const harness = await CommandHarness.open([sleeper], {
  environment: { HOLDFAST_ADMIN_TOKENS: hashed.join(",") },
  token: TOKENS["otto:operator"],
});
const otto = harness.commands;
const ada = commandsWith(() => ({ ...harness.variables, HOLDFAST_TOKEN: TOKENS["ada:admin"] }));

test("a bulk action resumes after a crash, and every action has an audit entry", async () => {
  const { client } = harness;
  for (let sent = 0; sent < MANY; sent += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, () => client.send(sleeper.nap, "1d", { delay: "1h" })));
  const single = (await client.admin.invocations.list({ limit: 1 })).items[0]?.id ?? "";
  await otto.text("invocations", "kill", single, "--because", "a test – first");

  const { invocations } = client.admin.because("wrong price");
  const { id } = await invocations.bulk({
    action: "cancel",
    filter: { service: "sleeper", status: ["scheduled"] },
  });
  await until(async () => (await invocations.bulkProgress(id)).done > 0);
  await harness.server.kill();
  await harness.start(harness.data);

  const again = harness.client.admin.invocations;
  await until(async () => (await again.bulkProgress(id)).finished);
  const { matched, done, failedCount, by, reason } = await again.bulkProgress(id);
  assert.deepEqual([matched, done, failedCount, reason], [MANY - 1, MANY - 1, 0, "wrong price"]);
  assert.deepEqual(by, { name: "otto", role: "operator" });
  assert.equal((await again.count("status", { status: ["scheduled"] })).total, 0);

  const entries = await ada.lines("audit");
  assert.deepEqual(
    entries.map(({ name, action, outcome, reason: why }) => [name, action, outcome, why]),
    [
      ["otto", "cancel many", `${MANY - 1} done`, "wrong price"],
      ["otto", "kill", "done", "a test – first"],
      ["otto", "register deployment", "done", undefined],
    ],
  );
  const sql = await ada.lines("sql", "SELECT name, action, reason FROM sys_audit WHERE action = 'kill'");
  assert.deepEqual(sql, [{ name: "otto", action: "kill", reason: "a test – first" }]);
  const [job] = (await otto.run("jobs", "list")).stdout.split("\n").slice(1);
  assert.match(job ?? "", new RegExp(`^${id} .*otto +cancel +${MANY - 1} of ${MANY - 1} done +wrong price`));
  const described = await otto.run("jobs", "describe", id);
  assert.match(described.stdout, /Requested by +otto/);
});

test("a backup contains the audit log, which records who created the backup", async () => {
  const file = harness.directory.file("backup.tar");
  const refused = await otto.run("backup", file);
  assert.notEqual(refused.code, 0);
  assert.match(refused.stderr, /needs the role admin/);
  const before = await ada.lines("audit");
  await ada.text("backup", file);
  await until(async () => (await ada.lines("audit"))[0]?.["action"] === "make backup");
  await harness.server.kill();
  const restored = harness.directory.file("restored");
  await ada.text("restore", file, restored);
  await harness.start(restored);
  const kept = await ada.lines("audit");
  assert.deepEqual(kept.slice(-before.length), before);
});

test("whoami shows the token's name and role", async () => {
  assert.equal((await otto.run("whoami")).stdout, "otto, operator\n");
  assert.deepEqual(await ada.lines("whoami"), [{ name: "ada", role: "admin" }]);
});
