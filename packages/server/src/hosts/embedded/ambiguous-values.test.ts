/**
 * Tests values that earlier versions accepted and this version rejects. Anything that already uses them keeps running, with
 * a warning.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import { handler, service } from "@holdfast/sdk";
import { temporaryDirectory } from "@holdfast/testkit";

import { createInProcessEndpoints } from "../../runtime/invoker/in-process-endpoints.ts";
import { Holdfast } from "./holdfast.ts";
import { createTestEngine } from "./test-engine.ts";

function jobs(schedule?) {
  return service("jobs", { work: handler(schedule === undefined ? {} : { schedule }, async () => {}) });
}

/** Writes the record that a version without this validation would have written. */
async function storeUnchecked({ engine }, name: string, fields): Promise<void> {
  const settings = { ...fields, service: "jobs", handler: "work" };
  const change = { op: "create", settings, replace: false, paused: false };
  assert.ok((await engine.propose({ kind: "change-schedule", name, change })).ok);
}

async function registerUnchecked({ engine }, definition): Promise<void> {
  for (const [name, { manifest }] of createInProcessEndpoints([definition], {})) {
    const deployment = { id: engine.deploymentId(), url: IN_PROCESS_SCHEME + name, manifest };
    const options = { metadata: {}, headers: {}, force: true, breaking: true, dryRun: false };
    assert.ok((await engine.propose({ kind: "register-deployment", ...deployment, ...options })).ok);
  }
}

// The test clock starts on Tuesday, 2030-01-01.
for (const [fields, span, runs] of [
  [{ cron: "0 12 * * ? *" }, "3h", 3],
  [{ cron: "0 6 */2 * MON" }, "6d", 3],
  [{ cron: "0 0 12 ? * 3 *" }, "2d", 1],
  [{ cron: "0 6 * * *", zone: "EST" }, "12h", 1],
  [{ every: "1M" }, "5m", 5],
  [{ every: "1h", jitter: "5M", catchUp: "1M" }, "130m", 2],
] as const)
  test(`a stored schedule with ${JSON.stringify(fields)} keeps running, and a new one is rejected`, async (context) => {
    const warn = context.mock.method(console, "warn", () => {});
    const code = jobs();
    await using engine = await createTestEngine({ services: [code] });
    const { schedules } = engine;
    await engine.advance("1ms");
    await storeUnchecked(engine, "old", fields);
    await engine.advance(span);
    const { counts, warnings } = await schedules.get("old");
    assert.equal(counts.ran, runs);
    assert.match(warnings[0], /no longer accepted.*keeps its current meaning/);

    await schedules.create("old", code.work, fields);
    assert.match(warn.mock.calls[0].arguments[0], /Schedule "old": .*no longer accepted/);
    await schedules.pause("old");
    await schedules.update("old", { description: "kept" });
    await schedules.update("old", fields);
    assert.equal((await schedules.resume("old")).status, "active");

    await assert.rejects(schedules.create("new", code.work, fields), { code: "schedule-invalid" });
    await schedules.create("new", code.work, "cron" in fields ? { cron: "@daily" } : { every: "1d" });
    await assert.rejects(schedules.update("new", fields), { code: "schedule-invalid" });
    await assert.rejects(createTestEngine({ services: [jobs(fields)] }), /"jobs\/work" is invalid/);
  });

test("an engine reopens with the code that declared a rejected expression, and warns about all such schedules", async (context) => {
  const dir = temporaryDirectory(context);
  const warnings: string[] = [];
  const open = (code) => Holdfast.open({ dir, services: [code], onWarning: (text) => warnings.push(text) });
  const aws = { cron: "0 12 * * ? *" };
  {
    await using old = await open(jobs());
    await registerUnchecked(old, jobs(aws));
    await storeUnchecked(old, "invoices", { every: "1M" });
  }
  {
    await using upgraded = await open(jobs({ ...aws, description: "other options may change" }));
    assert.equal((await upgraded.schedules.get("jobs/work")).status, "active");
    assert.equal(warnings.length, 2);
    assert.match(
      warnings[0],
      /^Schedule "jobs\/work": .*Use cron "0 12 \* \* \*".*at minute 12 of every hour/,
    );
    assert.match(warnings[1], /^Schedule "invoices": .*minutes or months/);
  }
  await assert.rejects(open(jobs({ cron: "0 13 * * ? *" })), /Use cron "0 13 \* \* \*"/);
});

test("commands that were recorded with 1M replay, and a new one pauses the invocation", async () => {
  const code = (minute) => {
    const other = service("other", { work: async () => {} });
    const flow = service("flow", {
      async go(ctx) {
        const undo = { run: () => {}, timeout: minute };
        await ctx.run("step", () => 1, { timeout: minute, retry: { max: minute }, undo });
        await ctx.send(other.work, undefined, { delay: minute, expireAfter: minute });
        await ctx.sleep(minute);
        return "done";
      },
    });
    return { flow, services: [flow, other] };
  };
  const [before, after] = [code("1m"), code("1M")];
  const first = await createTestEngine({ services: before.services, log: () => {} });
  const { invocationId } = await first.send(before.flow.go);
  await first.settle();
  await using engine = await first.restart(after.services);
  await engine.advance("1m");
  assert.equal(await engine.handle(invocationId).attach(), "done");

  const fresh = await engine.send(after.flow.go);
  await engine.settle();
  assert.equal(engine.engine.tables.invocations.get(fresh.invocationId)?.status, "paused");
  await assert.rejects(engine.send(after.flow.go, undefined, { delay: "1M" }), { code: "delay-invalid" });
});
