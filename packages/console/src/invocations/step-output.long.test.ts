/** Tests what the console shows of streams, lists and events. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { event, handler, object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";

const pushed = event<string>("repo/pushed");
const gates = Array.from({ length: 3 }, () => Promise.withResolvers<void>());
let executions = 0;
const builds = object("builds", {
  push: async (ctx) => ctx.emit(pushed, "a1b2c3", { key: "shop", id: "push-1" }),
  build: handler({ on: pushed }, async (ctx, commit) => {
    ctx.state.list("commits").append(commit);
    await ctx.state.list("commits").read();
    const compile = async (step) => {
      const log = step.stream("build/shop");
      if ((executions += 1) === 1) {
        log.write("Downloading packages");
        await gates[0].promise;
        throw new Error("the connection was reset");
      }
      log.write("Compiling <b>shop</b>");
      await gates[1].promise;
      log.write({ percent: 80 });
      log.write(["$encrypted", "v1", "key", "AAAA"]);
      await gates[2].promise;
    };
    await ctx.run("compile", compile, { retry: { attempts: 2, initialInterval: "1ms" } });
    await ctx.waitFor(event("build/approved"), "shop");
  }),
});

describe("streams, lists and events in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([builds]);

  test("an operator sees the output of a step's current execution, as text", async () => {
    await harness.send(["builds", "shop", "push"]);
    await until(() => executions === 1);
    const { id } = await harness.find("builds", "build");
    const path = `/invocations/${id}/step-output`;
    const headers = { authorization: `Bearer ${TOKENS["vera:viewer"]}` };
    assert.equal((await fetch(harness.server.adminUrl + path, { headers })).status, 403);
    const page = await harness.open(`/invocations/${id}`, TOKENS["otto:operator"]);
    await page.getByText("repo/pushed (push-1)").waitFor();
    const output = page.locator("li", { hasText: "compile" }).getByLabel("Live output to build/shop");
    await output.getByText("Downloading packages").waitFor();
    gates[0].resolve();
    await output.getByText("Compiling").waitFor();
    gates[1].resolve();
    await output.getByText("encrypted item").waitFor();
    assert.equal(
      await output.textContent(),
      'Compiling <b>shop</b>\n{"percent":80}\n(encrypted item, 32 bytes)',
    );
    gates[2].resolve();
    await output.waitFor({ state: "detached" });
    await page.locator("summary", { hasText: "wait for event build/approved" }).waitFor();
    await page.getByText("Awaiting event").waitFor();
  });

  test("a key shows its lists, and a handler its events", async () => {
    const page = await harness.open("/objects/builds/shop");
    await page.getByText("1 item, 16 bytes").waitFor();
    await harness.open("/services/builds");
    await page.locator(".handlers summary", { hasText: "build" }).click();
    await page.getByText("repo/pushed").waitFor();
  });
});
