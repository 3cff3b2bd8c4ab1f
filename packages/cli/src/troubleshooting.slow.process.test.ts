/** Tests what the CLI shows an operator who is investigating a problem, against a real server. */
import assert from "node:assert/strict";
import { after, test } from "node:test";

import type { Client } from "@holdfast/client";
import { object, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { CommandHarness, served } from "./testing/command-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const WIDTH = 1_100;

const clock = service("clock", { wait: (ctx) => ctx.sleep("1d"), tick: async () => 1 });
const sheets = object("sheets", {
  sum: async (ctx, last: number) => {
    await Promise.all(Array.from({ length: WIDTH }, (_, cell) => ctx.run(`cell ${cell}`, () => cell)));
    await ctx.call(clock.tick);
    return ctx.run("total", () => last);
  },
  lock: (ctx) => ctx.call(clock.wait),
  share: async (ctx) => {
    await ctx.run("render", () => 1);
    await ctx.run("upload", () => {
      throw new TerminalError("no access");
    });
  },
  print: async (ctx) => {
    await ctx.run("layout", () => 1);
    await ctx.run("spool", () => {
      throw new Error("no paper");
    });
  },
});

const harness = await CommandHarness.open([clock, sheets]);
const { client, variables } = harness;
const { run, text, json } = harness.commands;
const [{ id: first }] = await json("deployments", "list");
/** A second deployment, which a test registers later. */
const newer = await served([clock, sheets]);
after(() => newer.close());

async function newest(filter: Parameters<Client["admin"]["invocations"]["list"]>[0]): Promise<string> {
  return until(
    async () => (await client.admin.invocations.list(filter)).items[0]?.id,
    JSON.stringify(filter),
  );
}

test("a long journal is shown to its end, and each page includes results that are on other pages", async () => {
  const { invocations } = client.admin;
  await client.call(sheets.sum, "may", 7);
  // Counting moves the first journal to the store. The second journal stays in memory.
  await invocations.count();
  await client.call(sheets.sum, "june", 8);
  for (const key of ["may", "june"]) {
    const detail = await invocations.get(await newest({ key }));
    assert.deepEqual(
      detail.callees.map(({ target }) => target),
      ["clock/tick"],
    );
    const { journal } = await invocations.withJournal(detail);
    const commands = journal.filter(({ kind }) => kind === "command");
    assert.deepEqual(
      commands.map(({ commandIndex }) => commandIndex),
      [...commands.keys()],
    );
    const steps = commands.filter(({ type }) => type === "Run");
    assert.equal(steps.length, WIDTH + 1);
    for (const { index, name, completedBy = 0 } of steps)
      assert.equal(journal[completedBy]?.detail, `completes entry ${index} (${name})`);
  }
  const described = await text("invocations", "describe", "sheets/may");
  assert.match(described, /cell 0[^]*…[^]*total[^]*Output/);
  assert.doesNotMatch(described, /pending|not read|not analyzed|cell 500/);
  assert.match(
    await text("invocations", "describe", "sheets/may/sum", "--full-journal"),
    /cell 500[^]*Output/,
  );
  assert.match(
    await text("invocations", "compare", "sheets/may", "sheets/june"),
    /Run total .*7 .*8 .*different result/,
  );
  assert.equal(await text("invocations", "describe", "sheets/sum", "--entry", "0"), "8\n");
  assert.equal((await run("invocations", "describe", "sheets/july")).code, 3);
  assert.match(await text("invocations", "list", "--sort", "duration"), /DURATION.*\n.* ago +[\d.]+m?s/);
});

test("a failure names its entry, and id prefixes work wherever full ids do", async () => {
  await client.send(sheets.print, "a4");
  const id = await newest({ handler: "print", failureContains: "no paper" });
  await client.admin.invocations.pause(id);
  assert.match(
    await text("invocations", "describe", id),
    /in entry 3: command 2 spool[^]*\n *3 +2 +Run +spool/,
  );
  const second = (await json("deployments", "register", newer.url)).deployment.id;
  assert.match(await text("invocations", "list", "--deployment", first.slice(0, -3)), new RegExp(id));
  await text("invocations", "resume", id, "--on", second.slice(0, -3));
  const { total } = await client.admin.invocations.count("status", {
    ids: [id.slice(0, -3)],
    deployment: second.slice(0, -3),
  });
  assert.equal(total, 1);
  await assert.rejects(client.admin.invocations.list({ deployment: "dp_1" }), {
    code: "deployment-id-ambiguous",
  });
  await client.admin.invocations.kill(id);
});

test("an invocation killed in bulk or with its caller shows the reason, and no deployment is blamed", async () => {
  await client.send(sheets.lock, "shared");
  const caller = await newest({ handler: "lock" });
  const callee = await newest({ caller: caller.slice(0, -3), reason: ["timer"] });
  await text("invocations", "kill", "sheets/lock", "--yes", "--because", "nobody edits it");
  for (const id of [caller, callee]) {
    assert.match(await text("audit", id), /killed invocations matching.*nobody edits it/);
    assert.match(
      await text("invocations", "describe", id),
      /Operator +\S+ killed invocations matching .*: nobody edits it[^]*no result/,
    );
  }
  assert.equal(await text("audit", await newest({ handler: "tick" })), "");
  const { items } = await client.admin.invocations.failures();
  assert.deepEqual(new Set(items.map(({ byRequest, newWith }) => byRequest && !newWith)), new Set([true]));
  const [job] = await client.admin.invocations.bulkActions();
  assert.match(await text("jobs", "describe", job?.id.slice(0, -3) ?? ""), /nobody edits it/);
});

test("the audit log records what was set and why calls were routed back", async () => {
  await text("rules", "set", "north", "--concurrency", "4");
  await text("rules", "set", "north", "--concurrency", "9");
  await text("state", "set", "sheets/may", "rows=12", "owner=3");
  await text("state", "set", "sheets/may", "rows=13");
  await text("deployments", "activate", first, "--because", "sums are wrong");
  const [back, state, , limit] = (await client.admin.audit()).items;
  assert.equal(limit?.detail, "concurrency 9, was concurrency 4");
  assert.deepEqual([state?.detail, state?.value], ["set rows", "rows=13"]);
  assert.equal(back?.reason, "sums are wrong");
  assert.match(back.detail ?? "", new RegExp(`^re-registered ${first}; serves clock \\(was on dp_1`));
});

test("the failure of a completed run names the entry that caused it", async () => {
  await assert.rejects(client.call(sheets.share, "may"));
  assert.match(await text("invocations", "describe", "sheets/share"), /in entry 3: command 2 upload/);
});

test("sql prints a table, and the row count on stderr", async () => {
  const { code, stdout, stderr } = await run("sql", "SELECT 7 AS n, 'a' AS name UNION ALL SELECT 12, 'b'");
  assert.equal(code, 0, stderr);
  assert.equal(stdout, " n  name\n 7  a\n12  b\n");
  assert.equal(stderr, "2 rows\n");
});

test("sql prints JSON lines and CSV", async () => {
  const query = "SELECT 1 AS n, 'say \"hi\", you' AS text, NULL AS missing, ? AS given";
  const asJson = await run("sql", query, "-p", "it's", "--json");
  assert.deepEqual(JSON.parse(asJson.stdout), { n: 1, text: 'say "hi", you', missing: null, given: "it's" });
  const csv = await run("sql", query, "-p", "it's", "--csv");
  assert.equal(csv.stdout, 'n,text,missing,given\n1,"say ""hi"", you",,it\'s\n');
});

test("sql truncates wide columns to the terminal width and escapes control characters", async () => {
  const query = "SELECT printf('%300d', 1) AS wide, char(27) || '[31m' AS red";
  const shown = await runInProcess(["sql", query, "--no-color"], {
    variables,
    isTerminal: true,
  });
  assert.equal(shown.code, 0, shown.stderr);
  for (const line of shown.stdout.split("\n")) assert.ok(line.length <= 120, line);
  assert.ok(!shown.stdout.includes("\u001b[31m"));
});

test("sql lists the tables and suggests corrections", async () => {
  const tables = await run("sql", "--tables");
  assert.match(tables.stdout, /^sys_invocation +id, /m);
  const table = await run("sql", "SELECT * FROM sys_invocatio");
  assert.equal(table.code, 1);
  assert.match(table.stderr, /table "sys_invocatio" does not exist[\s\S]*Did you mean "sys_invocation"\?/);
  const column = await run("sql", "SELECT stat FROM sys_invocation");
  assert.match(column.stderr, /column "stat" does not exist[\s\S]*status/);
  assert.match((await run("sql")).stderr, /A SQL statement is required/);
  assert.match((await run("sql", "DROP TABLE x")).stderr, /starts with DROP/);
});
