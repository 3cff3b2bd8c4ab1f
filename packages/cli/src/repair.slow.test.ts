/** Tests `holdfast repair` with and without a terminal. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

import { handler, object, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Outage } from "../../server/src/hosts/embedded/testing/outage.ts";
import { addressesOf } from "./testing/command-harness.ts";
import { Operator } from "./testing/operator.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const PERIOD = ["repair", "--since", "1h"];

async function start(t) {
  const outage = new Outage();
  const shop = service("shop", {
    order: (ctx, name) => outage.step(ctx, name),
    sync: handler({ retry: { attempts: 1, whenExhausted: "pause" } }, (ctx, name) =>
      ctx.run("request", () => outage.retryable(name)),
    ),
    invoice: (ctx, name) => ctx.run("insert", () => (outage.done.push(name), { toJSON: () => "9.90" })),
  });
  const cart = object("cart", { pay: (ctx, name) => outage.step(ctx, name), clear: async () => {} });
  const op = await Operator.start(t, [shop, cart]);
  const send = async (status, ref, ...args) => {
    const { invocationId } = await op.client.send(ref, ...args);
    await op.reaches(invocationId, status);
    return invocationId;
  };
  const inTerminal = (argv, ...stdin) =>
    runInProcess(argv, { variables: addressesOf(op.harness.server), now: Date.now, isTerminal: true, stdin });
  /** Runs a command that the output suggests, after a shell has split it into words. */
  const runSuggested = (output, pattern) => {
    const line = output.split("\n").find((each) => /^ +holdfast /.test(each) && pattern.test(each));
    const words = execFileSync("sh", ["-c", `printf '%s\\n' ${line}`], { encoding: "utf8" });
    return op.run(...words.trimEnd().split("\n").slice(1));
  };
  const settled = (count) => until(() => outage.done.length === count);
  return { outage, op, shop, cart, send, inTerminal, runSuggested, settled };
}

test("a plain outage needs one confirmation, and nothing changes without it", async (t) => {
  const { outage, op, shop, send, inTerminal, runSuggested, settled } = await start(t);
  await send("completed", shop.order, "failed");
  await send("paused", shop.sync, "paused");
  outage.end();
  const dryRun = await op.text(...PERIOD, "--dry-run");
  assert.match(dryRun, /resume +1 +shop\/sync/);
  assert.match(dryRun, /restart +1 +shop\/order .*unavailable/);
  assert.equal((await op.run(...PERIOD)).code, 2);
  assert.equal((await inTerminal(PERIOD, "n")).code, 1);
  assert.deepEqual([outage.done, await op.json("jobs", "list")], [[], []]);

  const { code, stdout, stderr } = await inTerminal(PERIOD, "y");
  assert.deepEqual([code, stderr.match(/\[y\/N\]/g).length], [0, 1], stdout + stderr);
  assert.match(stdout, /Resumed 1 invocation and restarted 1 invocation\./);
  await settled(2);
  await until(async () =>
    /Nothing needs repair.*\n.*1 succeeded/.test((await runSuggested(stdout, /repair/)).stdout),
  );
  assert.match(await op.text("jobs", "list"), / repair +2 of 2 done/);
});

test("without a terminal, it repairs the rest, and does not repeat a step that has taken effect", async (t) => {
  const { outage, op, shop, send, settled } = await start(t);
  const invoice = await send("paused", shop.invoice, "inserted");
  await send("paused", shop.sync, "paused");
  outage.end();
  const { code, stdout } = await op.run(...PERIOD, "--yes", "--json");
  const { resumed, questions } = JSON.parse(stdout).repair;
  assert.deepEqual([code, resumed, questions[0].examples], [6, 1, [{ id: invoice }]]);
  await settled(2);
  assert.deepEqual(outage.done, ["inserted", "paused"]);
  assert.equal((await op.get(invoice)).attempt, 1);
  assert.equal((await op.run(...PERIOD, "--answer", `${questions[0].id}=skip`)).code, 0);
  await op.refused(2, "usage", ...PERIOD, "--yes", "--answer", `${questions[0].id}=keep`);
  await op.refused(2, "usage", ...PERIOD, "--yes", "--answer", "q0000000=resume");
});

test("the suggested command answers only the listed cases, and can be repeated", async (t) => {
  const { outage, op, cart, send, runSuggested, settled } = await start(t);
  const key = "-ada's $HOME";
  const overtaken = async (name) => {
    await send("completed", cart.pay, key, name);
    await send("completed", cart.clear, key);
  };
  await overtaken("listed");
  const { code, stdout } = await op.run("repair", `cart/${key}`, "--yes", "--reason", "it's fixed");
  assert.equal(code, 6);
  await overtaken("not listed");
  outage.end();
  for (const _ of [1, 2]) assert.equal((await runSuggested(stdout, /=restart/)).code, 0);
  await settled(1);
  const jobs = await op.json("jobs", "list");
  assert.deepEqual([outage.done, jobs.map(({ reason }) => reason)], [["listed"], ["it's fixed"]]);
});

test("in a terminal, it asks once for each group", async (t) => {
  const { outage, shop, cart, send, inTerminal, settled } = await start(t);
  for (const key of ["ada", "bob"]) {
    await send("paused", shop.invoice, "inserted");
    await send("completed", cart.pay, key, key);
    await send("completed", cart.clear, key);
  }
  outage.end();
  const undecided = await inTerminal(PERIOD);
  assert.deepEqual([undecided.code, outage.done.length], [6, 2]);
  const { code, stdout, stderr } = await inTerminal(PERIOD, "yes", "skip", "restart", "y");
  assert.deepEqual([code, stderr.match(/Question q\w+, for 2 invocations/g).length], [0, 2], stdout + stderr);
  await settled(4);
  assert.deepEqual(outage.done.toSorted(), ["ada", "bob", "inserted", "inserted"]);
});

test("it leaves a paused service, and names the command that resumes it", async (t) => {
  const { outage, op, shop, send } = await start(t);
  await send("completed", shop.order, "failed");
  await send("paused", shop.sync, "paused");
  await op.text("services", "pause", "shop", "--reason", "outage");
  await send("ready", shop.order, "held");
  outage.end();
  const output = await op.text(...PERIOD, "--yes");
  assert.match(output, /Left paused: 3 invocations.*\n.*\n +To resume: holdfast services resume shop\n/);
  assert.deepEqual(await op.json("jobs", "list"), []);
});

test("it needs a selection", async (t) => {
  const { op } = await start(t);
  for (const words of [[], ["shop"], ["--until", "1h"]])
    await op.refused(2, "usage", "repair", ...words, "--yes");
});
