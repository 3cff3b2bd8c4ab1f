/** Tests what the CLI reports about `cancelOn` and `singleton: "replace"`. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { event, handler, object, workflow } from "@holdfast/sdk";

import { CommandHarness, served } from "./testing/command-harness.ts";

const jobs = (options = {}) => object("jobs", { run: handler(options, async () => 1) });
const harness = await CommandHarness.open([jobs(), workflow("flow", async () => 1)]);
const { run, text, json } = harness.commands;

it("warns about --singleton replace only for a workflow", async () => {
  const send = (target: string) => run("send", target, "--singleton", "replace");
  const [toObject, toWorkflow] = [await send("jobs/a/run"), await send("flow/a/run")];
  assert.deepEqual([toObject.code, toWorkflow.code], [0, 0]);
  assert.doesNotMatch(toObject.stderr, /no effect/);
  assert.match(toWorkflow.stderr, /no effect on the workflow "flow"/);
});

it("shows cancelOn, and reports that a rollback would remove it", async () => {
  assert.doesNotMatch(await text("services", "describe", "jobs"), /Events that cancel/);
  await using next = await served([jobs({ cancelOn: [event("left"), event("paid")] })]);
  await text("deployments", "register", next.url);
  assert.match(await text("services", "describe", "jobs"), /Events that cancel run +left, paid/);
  const plan = await json("services", "rollback", "jobs", "--because", "a test", "--dry-run");
  for (const name of ["left", "paid"])
    assert.match(plan.warnings.join(), new RegExp(`"${name}" will not cancel new invocations of jobs/run`));
});
