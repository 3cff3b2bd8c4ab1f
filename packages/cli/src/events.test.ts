/** Tests the commands that list, redeliver and delete events. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { event, handler, service, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

async function serveSubscriber(t: TestContext, validPayload: () => string) {
  const grant = handler(
    { on: event("paid", { schema: z.unknown().refine((value) => value === validPayload()) }) },
    () => {},
  );
  const harness = await QueryHarness.start(t, [service("credits", { grant })]);
  const run = (line: string) =>
    runInProcess([...line.split(" "), "--admin-url", harness.server.adminUrl], { now: Date.now });
  return { harness, run };
}

test("a redelivery directs the operator to repair a failed delivery", async (t) => {
  let valid = "old";
  const { harness, run } = await serveSubscriber(t, () => valid);
  await harness.call("/restate/events/paid", "new");
  const hasResult = async (result: string) =>
    (await run(`invocations list --result ${result} --json`)).stdout.includes("grant");
  await until(() => hasResult("failure"));
  valid = "new";
  const { stderr } = await run("events redeliver paid credits/grant -y");
  assert.doesNotMatch(stderr, /--again/);
  const restart = "repair --service credits --handler grant --since 7d";
  assert.ok(stderr.includes(`holdfast ${restart}`), stderr);
  assert.match(
    (await run("events redeliver paid credits/grant --again")).stderr,
    /--again does not repair a failed invocation.*holdfast repair.*Confirmation required/s,
  );
  assert.equal((await run(`${restart} -y`)).code, 0);
  await until(() => hasResult("success"));
});

test("a redelivery that finds no missed event suggests omitting --missed", async (t) => {
  const { run } = await serveSubscriber(t, () => "");
  const redeliver = "events redeliver paid credits/grant";
  assert.match((await run(`${redeliver} --missed`)).stderr, /has not received, .* without --missed/);
  assert.doesNotMatch((await run(redeliver)).stderr, /--missed/);
});

test("events are listed, redelivered after a confirmation, and deleted", async (t) => {
  const seen: string[] = [];
  const grant = handler({ on: event<string>("paid") }, (ctx: Context, text) =>
    ctx.run("grant", () => void seen.push(text)),
  );
  const harness = await QueryHarness.start(t, [service("credits", { grant })]);
  const run = (line: string) =>
    runInProcess(["events", ...line.split(" "), "--admin-url", harness.server.adminUrl]);
  for (const key of ["ada", "bob"])
    await harness.call(`/restate/events/paid?key=${key}&id=${key}-1`, `for ${key}`);
  assert.match((await run("list --key ada")).stdout, /paid +ada +.*ada-1 .* credits\/grant +"for ada"\n$/);
  assert.match(
    (await run("redeliver paid credits/grant")).stderr,
    /Skipped 2 events that the handler has already/,
  );
  assert.match(
    (await run("redeliver paid credits/grant --again")).stderr,
    /Confirmation required: Deliver 2 events/,
  );
  assert.match(
    (await run("redeliver paid credits/grant --again --dry-run -y")).stdout,
    /Would deliver 2 events/,
  );
  assert.match((await run("redeliver paid credits/grant --again --key bob -y")).stdout, /Delivered 1 event/);
  await until(() => seen.length === 3);
  assert.deepEqual(seen.toSorted(), ["for ada", "for bob", "for bob"]);
  assert.match((await run("delete -y")).stderr, /Specify a name/);
  assert.match((await run("delete --key ada")).stderr, /Confirmation required: Delete 1 event\?/);
  assert.match((await run("delete --key ada -y")).stdout, /Deleted 1 event/);
  assert.equal(JSON.parse((await run("list --json")).stdout).key, "bob");
});
