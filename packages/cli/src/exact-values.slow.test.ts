import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";

import { connect } from "@holdfast/client";
import { handler, object, service, TerminalError, workflow } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";
import { z } from "zod";

import { servePartitions } from "../../server/src/hosts/standalone/testing/partitions.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const ID = "18446744073709551615";
/** The fields that any service accepts. */
const FIELDS = '"sum":0.12345678901234567890,"float":1.0,"__proto__":{"$bigint":"007"},"tags":{"$set":[1,1]}';
const VALUE = `{"id":${ID},"min":-9223372036854775807,"huge":1e400,${FIELDS}}`;

const services = [
  object("box", {
    async fail(ctx) {
      await ctx.run("load", () => 1);
      throw new TerminalError("no");
    },
    async charge(ctx, { price, weight }) {
      ctx.state.set("price", price);
      await ctx.run(`ship ${weight}`, () => 1);
      await ctx.run("charge", () => Promise.reject(new TerminalError("no")));
    },
    async wait(ctx) {
      const { id, promise } = ctx.awakeable();
      ctx.state.set("awakeable", id);
      await promise;
    },
  }),
  workflow("flow", { promises: { approval: z.unknown() } }, async () => {}),
];

async function start(t, manifest?: object) {
  const served = await servePartitions(t, services, { "partitions.count": 2 });
  const variables = { HOLDFAST_ADMIN_URL: served.adminUrl, HOLDFAST_INGRESS_URL: served.ingressUrls[0] };
  for (const { engine } of manifest === undefined ? [] : served.servers)
    Object.assign(engine.tables.deployments.get(engine.tables.service("box").deployment).manifest, manifest);
  const run = (...args: string[]) => runInProcess(args, { variables, now: Date.now });
  const text = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...args);
    assert.equal(code, 0, stdout + stderr);
    return stdout.trim();
  };
  const prints = async (expected: string, ...args: string[]): Promise<void> => {
    const output = await text(...args);
    assert.ok(output.includes(expected), output);
  };
  /** Waits until the newest invocation has failed, and checks its journal. */
  const records = async (expected: string): Promise<string> => {
    const { id } = JSON.parse((await text("invocations", "list", "--all", "--json")).split("\n")[0]);
    await run("invocations", "attach", id);
    await prints(expected, "invocations", "describe", id, "--json");
    return id;
  };
  return { served, key: served.keyIn(1), run, text, prints, records };
}

for (const manifest of [{ sdk: "restate-sdk-go/1.2.0" }, { exactIntegers: true }])
  it(`keeps values exact in calls, restarts, state, promises and schedules, across partitions, with ${JSON.stringify(manifest)}`, async (t) => {
    const { served, key, run, text, prints, records } = await start(t, manifest);
    await text("send", `box/${key}/fail`, VALUE);
    const id = await records(VALUE);
    const rounded = await run("invocations", "restart", id, "--input", `{"id":${Number(ID)}}`);
    assert.match(rounded.stderr, /may have been rounded in transit/);
    await prints(ID, "invocations", "describe", id);
    await text("invocations", "restart", "box", "--patch", `{"new":-${ID}}`, "--yes");
    const restarted = await records(`${VALUE.slice(0, -1)},"new":-${ID}}`);
    await text("invocations", "restart", restarted, "--edit", `load=[${VALUE}]`, "--yes");
    await records(`[${VALUE}]`);

    await text("state", "patch", `box/${key}`, VALUE);
    await prints(VALUE, "state", "get", `box/${key}`, "--json");
    await prints(ID, "state", "get", `box/${key}`);

    const promise = [`flow/${key}`, "approval"];
    await prints(VALUE, "promises", "resolve", ...promise, VALUE);
    await prints(VALUE, "promises", "peek", ...promise);
    await prints("already", "promises", "resolve", ...promise, VALUE.replace("1.0", "1"));
    assert.equal((await run("promises", "resolve", ...promise, VALUE.replace("615", "614"))).code, 4);

    const input = `{"scheduled":${VALUE}}`;
    await text("schedules", "create", "daily", `box/${key}/fail`, input, "--cron", "0 0 29 2 *");
    await served.stop(0);
    await served.start(0);
    await prints(input, "schedules", "update", "daily", "--description", "edited", "--json");
    await text("schedules", "run", "daily");
    await until(() => records(input).catch(() => undefined), "the scheduled run has the input");
  });

it("gives a JavaScript handler no new integer that it would round, and keeps the stored ones", async (t) => {
  const { key, run, text, prints, records } = await start(t);
  const target = `box/${key}/fail`;
  await text("send", target, `{${FIELDS}}`);
  const small = await records(FIELDS);
  await text("schedules", "create", "daily", target, "--cron", "0 0 29 2 *");
  for (const args of [
    ["call", target, VALUE],
    ["send", target, VALUE],
    ["events", "send", "paid", VALUE],
    ["promises", "resolve", `flow/${key}`, "approval", VALUE],
    ["state", "set", `box/${key}`, `id=${ID}`],
    ["schedules", "update", "daily", "--input", VALUE],
    ["invocations", "restart", small, "--input", VALUE, "--yes"],
    ["invocations", "restart", small, "--edit", `load=${ID}`, "--yes"],
    ["invocations", "restart", "box", "--patch", VALUE, "--yes"],
    ["invocations", "complete-step", small, "--value", ID],
  ]) {
    const { code, stderr } = await run(...args);
    assert.equal(code, 2, `${args.join(" ")}: ${stderr}`);
    assert.match(stderr, /18446744073709551615, which JavaScript rounds/);
  }
  await text("send", target, VALUE, "--raw", "--header", "content-type:application/json");
  const edited = VALUE.replace("1.0", "2.0");
  await text("invocations", "restart", await records(VALUE), "--input", edited, "--yes");
  await records(edited);

  const lookalike = `{"$raw":"${btoa('{"$raw":"aGk="}')}"}`;
  await text("state", "set", `box/${key}`, `a={"$raw":"${btoa(VALUE)}"}`, `b=${lookalike}`);
  await text("state", "set", `box/${key}`, `a=${edited}`);
  await prints(`{"a":${edited},"b":${lookalike}}`, "state", "get", `box/${key}`, "--json");
});

it("keeps values exact in exports and awakeables", async (t) => {
  const { key, run, text, records } = await start(t, { exactIntegers: true });
  await text("send", `box/${key}/wait`, `{"id":${ID},"card":"4242"}`);
  const id = await until(
    async () => (await run("state", "get", `box/${key}`, "awakeable")).stdout || undefined,
  );
  using directory = new TemporaryDirectory();
  const file = directory.file("journals.jsonl");
  for (const options of [[], ["--omit", "card"]]) {
    await text("journals", "export", file, ...options);
    assert.ok(readFileSync(file, "utf8").includes(ID));
  }
  await text("promises", "resolve", JSON.parse(id), VALUE);
  await records(VALUE);
});

it("shows a Buffer in a form that can be edited and written back", async (t) => {
  const { key, text, prints, records } = await start(t);
  const fields = '"buffer":{ "$bytes":"aGk="},"array":{"$bytes":"aGk="}';
  await text("send", `box/${key}/fail`, `{${fields},"n":1}`);
  await records(fields);
  await text("invocations", "restart", "box", "--patch", '{"n":2}', "--yes");
  await records(`{${fields},"n":2}`);

  await text("state", "set", `box/${key}`, `a={${fields},"n":1}`);
  const printed = await text("state", "get", `box/${key}`, "a");
  await text("state", "set", `box/${key}`, `a=${printed.replace("1", "2")}`);
  await prints(`{${fields},"n":2}`, "state", "get", `box/${key}`, "--json");
});

it("ignores the notation of numbers when it compares the inputs of schedules", async (t) => {
  const { served, run, text } = await start(t, { sdk: "restate-sdk-go/1.2.0" });
  const target = `box/${served.keyIn(0)}/fail`;
  const create = async (name: string, input: string) =>
    (await run("schedules", "create", name, target, input, "--cron", "0 0 1 1 *")).code;
  const backfill = (name: string) =>
    run("schedules", "backfill", name, "--from", "2019-12-01", "--to", "2020-02-01");
  assert.equal(await create("old", `[19.9,${ID}]`), 0);
  assert.equal(await create("old", `[19.90,${ID}]`), 0);
  assert.equal(await create("old", `[19.91,${ID}]`), 4);
  assert.equal((await backfill("old")).code, 0);
  await text("schedules", "delete", "old");
  await create("renamed", `[19.90,${ID}]`);
  assert.match((await backfill("renamed")).stderr, /schedule-history-incomplete/);
  await create("other", `[19.9,${BigInt(ID) - 1n}]`);
  assert.equal((await backfill("other")).code, 0);
});

it("plans the restart of an edited input regardless of the notation of its numbers", async (t) => {
  const { key, run, text, records } = await start(t);
  for (const input of ['{"price":19.9,"weight":2.5}', '{"price":19.90,"weight":2.50}']) {
    await text("send", `box/${key}/charge`, input);
    const id = await records(input);
    const plan = async (patch: string) =>
      (await run("invocations", "restart", id, "--from", "failed", "--patch", patch, "--dry-run")).stderr;
    assert.match(await plan('{"price":5}'), /state `price` receives the edited input/);
    assert.match(await plan('{"weight":5}'), /restart-unsafe/);
    assert.match(
      await plan('{"price":19.900,"weight":2.500,"card":"new"}'),
      /^ship 2\.5 +succeeded +keep its result$/m,
    );
  }
});

it("keeps a Buffer in the input of a declared, created or updated schedule", async (t) => {
  const input = { data: Buffer.from("hi"), bytes: Uint8Array.of(1) };
  const reports = service("reports", {
    echo: handler({ schedule: { cron: "0 0 29 2 *", input } }, async (_ctx, value) => value),
  });
  const served = await servePartitions(t, [reports], { "partitions.count": 2 });
  const client = connect({ url: served.ingressUrls[0], adminUrl: served.adminUrl });
  const { schedules } = client.admin;
  const inputOfRun = async (name: string) =>
    client.invocation((await schedules.run(name, { overlap: "allow" })).invocationId).attach();
  assert.deepEqual(await inputOfRun("reports/echo"), input);
  await schedules.create("job", reports.echo, { cron: "0 0 29 2 *", input });
  await schedules.update("job", { cron: "0 1 29 2 *" });
  assert.deepEqual(await inputOfRun("job"), input);
  await schedules.update("job", { input: [Buffer.from("a")] });
  assert.deepEqual(await inputOfRun("job"), [Buffer.from("a")]);
});

it("calls a handler that has the option exactIntegers with a large integer, but not its neighbor", async (t) => {
  const format = async (_ctx, id) => `${typeof id} ${id}`;
  const orders = service("orders", { exact: handler({ exactIntegers: true }, format), rounding: format });
  const served = await servePartitions(t, [orders], { "partitions.count": 2 });
  const variables = { HOLDFAST_ADMIN_URL: served.adminUrl, HOLDFAST_INGRESS_URL: served.ingressUrls[0] };
  const call = (name: string) => runInProcess(["call", `orders/${name}`, ID], { variables, now: Date.now });
  assert.match((await call("exact")).stdout, new RegExp(`bigint ${ID}`));
  assert.match((await call("rounding")).stderr, /which JavaScript rounds/);
});
