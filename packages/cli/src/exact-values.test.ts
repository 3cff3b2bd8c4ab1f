import assert from "node:assert/strict";
import { it } from "node:test";

import { object, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { servePartitions } from "../../server/src/server/testing/partitions.ts";
import { runHere } from "./testing/run-here.ts";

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
  }),
  workflow("flow", { promises: { approval: z.unknown() } }, async () => {}),
];

async function start(t, sdk?: string) {
  const served = await servePartitions(t, services, { "partitions.count": 2 });
  const variables = { HOLDFAST_ADMIN_URL: served.adminUrl, HOLDFAST_INGRESS_URL: served.ingressUrls[0] };
  for (const { engine } of sdk === undefined ? [] : served.servers)
    engine.tables.deployments.get(engine.tables.service("box").deployment).manifest.sdk = sdk;
  const run = (...args: string[]) => runHere(args, { variables, now: Date.now });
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

it("keeps values exact in calls, restarts, state, promises and schedules, across partitions", async (t) => {
  const { served, key, run, text, prints, records } = await start(t, "restate-sdk-go/1.2.0");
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
