/** What the command line tells somebody who looks into a problem, by a real server. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect, type Client } from "@holdfast/client";
import { object, serve, service, TerminalError, type ServedEndpoint } from "@holdfast/sdk";
import { HoldfastProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { runHere } from "./testing/run-here.ts";

const TIMEOUT = { timeout: 300_000 };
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

const directory = new TemporaryDirectory();
const endpoints: ServedEndpoint[] = [];
let server: HoldfastProcess;
let client: Client;
let variables: Record<string, string>;
let first: string;

async function deploy(): Promise<string> {
  const endpoint = await serve({ services: [clock, sheets], port: 0, log: () => {} });
  endpoints.push(endpoint);
  return (await client.admin.deployments.register({ url: endpoint.url })).deployment?.id ?? "";
}

async function run(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runHere(words, { variables, now: Date.now });
  assert.equal(code, 0, stderr);
  return stdout;
}

async function newest(filter: Parameters<Client["admin"]["invocations"]["list"]>[0]): Promise<string> {
  const find = async () => (await client.admin.invocations.list(filter)).items[0]?.id;
  await until(async () => (await find()) !== undefined, JSON.stringify(filter));
  return (await find()) ?? "";
}

before(async () => {
  const ports = ["--ingress-port", "0", "--admin-port", "0"];
  server = new HoldfastProcess(["serve", "--data", directory.path, ...ports, "--json"]);
  const { ingressUrl, adminUrl } = await server.event("ready");
  variables = { HOLDFAST_ADMIN_URL: String(adminUrl), HOLDFAST_INGRESS_URL: String(ingressUrl) };
  client = connect({ url: String(ingressUrl), adminUrl: String(adminUrl) });
  first = await deploy();
});
after(async () => {
  await server[Symbol.asyncDispose]();
  await Promise.all(endpoints.map((endpoint) => endpoint.close()));
  directory[Symbol.dispose]();
});

test(
  "a long journal is shown to its end, and each page knows the results on the others",
  TIMEOUT,
  async () => {
    const { invocations } = client.admin;
    await client.call(sheets.sum, "may", 7);
    // Counting brings the journal into the store. The second one stays in memory.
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
    const described = await run("invocations", "describe", "sheets/may");
    assert.match(described, /cell 0[^]*…[^]*total[^]*Output/);
    assert.doesNotMatch(described, /open|not read|cell 500/);
    assert.match(
      await run("invocations", "describe", "sheets/may/sum", "--full-journal"),
      /cell 500[^]*Output/,
    );
    assert.match(
      await run("invocations", "compare", "sheets/may", "sheets/june"),
      /Run total .*7 .*8 .*other result/,
    );
    assert.equal(await run("invocations", "describe", "sheets/sum", "--entry", "0"), "8\n");
    assert.equal((await runHere(["invocations", "describe", "sheets/july"], { variables })).code, 3);
    assert.match(await run("invocations", "list", "--sort", "duration"), /TOOK.*\n.* ago +[\d.]+m?s/);
  },
);

test("a failure names its entry, and shortened ids do wherever whole ones do", TIMEOUT, async () => {
  await client.send(sheets.print, "a4");
  const id = await newest({ handler: "print", failureContains: "no paper" });
  await client.admin.invocations.pause(id);
  assert.match(
    await run("invocations", "describe", id),
    /in entry 3: command 2 spool[^]*\n *3 +2 +Run +spool/,
  );
  const second = await deploy();
  assert.match(await run("invocations", "list", "--deployment", first.slice(0, -3)), new RegExp(id));
  await run("invocations", "resume", id, "--on", second.slice(0, -3));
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

test(
  "what was killed with many, or with its caller, says why, and no deployment is blamed",
  TIMEOUT,
  async () => {
    await client.send(sheets.lock, "shared");
    const caller = await newest({ handler: "lock" });
    const callee = await newest({ caller: caller.slice(0, -3), reason: ["timer"] });
    await run("invocations", "kill", "sheets/lock", "--yes", "--because", "nobody edits it");
    for (const id of [caller, callee]) {
      assert.match(await run("audit", id), /kill many.*nobody edits it/);
      assert.match(
        await run("invocations", "describe", id),
        /Operator +kill many by .*: nobody edits it[^]*no result/,
      );
    }
    assert.equal(await run("audit", await newest({ handler: "tick" })), "");
    const { items } = await client.admin.invocations.failures();
    assert.deepEqual(new Set(items.map(({ byRequest, newWith }) => byRequest && !newWith)), new Set([true]));
    const [job] = await client.admin.invocations.bulkActions();
    assert.match(await run("jobs", "describe", job?.id.slice(0, -3) ?? ""), /nobody edits it/);
  },
);

test("the record says what was set, and why calls were led back", TIMEOUT, async () => {
  await run("rules", "set", "north", "--concurrency", "4");
  await run("rules", "set", "north", "--concurrency", "9");
  await run("state", "set", "sheets/may", "rows=12", "owner=3");
  await run("state", "set", "sheets/may", "rows=13");
  await run("deployments", "activate", first, "--because", "sums are wrong");
  const [back, state, , limit] = (await client.admin.audit()).items;
  assert.equal(limit?.detail, "concurrency 9, was concurrency 4");
  assert.deepEqual([state?.detail, state?.value], ["set rows", "rows=13"]);
  assert.equal(back?.reason, "sums are wrong");
  assert.match(back.detail ?? "", new RegExp(`^${first} again; serves clock \\(was on dp_1`));
});

test("the failure of a run that has ended names the entry that it came from", TIMEOUT, async () => {
  await assert.rejects(client.call(sheets.share, "may"));
  assert.match(await run("invocations", "describe", "sheets/share"), /in entry 3: command 2 upload/);
});
