import assert from "node:assert/strict";
import { test } from "node:test";

import { workflow } from "@holdfast/sdk";
import { z } from "zod";

import { QueryHarness } from "../../../server/src/sql/testing/query-harness.ts";
import { addressesOf, commandsWith } from "../testing/command-harness.ts";
import { warnIfNoWorkflowRun } from "./promise-arguments.ts";

const deploy = workflow("deploy", { promises: { approval: z.boolean() } }, async (ctx) =>
  ctx.promise("approval"),
);

test("settling a promise warns only if the workflow has not been started", async (t) => {
  const { server } = await QueryHarness.start(t, [deploy]);
  const { run, text } = commandsWith(() => addressesOf(server));
  await text("send", "deploy/shop-45/run");
  assert.deepEqual(await run("promises", "resolve", "deploy/shop-45", "approval", "true"), {
    code: 0,
    stdout: "resolved with true\n",
    stderr: "",
  });
  const mistyped = await run("promises", "resolve", "deploy/shpo-45", "approval", "true");
  assert.deepEqual([mistyped.code, mistyped.stdout], [0, "resolved with true\n"]);
  assert.match(
    mistyped.stderr,
    /^Warning: Workflow "deploy" has not been started for key "shpo-45"\. The value applies only if the workflow starts before \d{4}-\S+Z\.\n$/,
  );
  const json = await run("promises", "resolve", "deploy/shop-47", "approval", "true", "--json");
  assert.deepEqual([json.code, json.stderr], [0, ""]);
  const rejected = await run("promises", "reject", "deploy/shop-45", "approval", "no", "--scope", "other");
  assert.equal(rejected.code, 0);
  assert.match(rejected.stderr, /has not been started for key "shop-45"\. The rejection applies/);
});

test("a failed lookup of the workflow is ignored", async () => {
  const admin = { promise: () => Promise.reject(new Error("The connection was lost")) };
  const out = { isJson: false, warnings: () => assert.fail("unexpected warning") };
  await warnIfNoWorkflowRun(admin, { service: "deploy", key: "shop-45", name: "approval" }, {}, out);
});
