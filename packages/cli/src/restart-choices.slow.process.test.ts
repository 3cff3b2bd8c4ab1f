/** Tests that an operator can answer the questions of restarts with the commands that the CLI prints. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

import { object, service, TerminalError, type Context } from "@holdfast/sdk";
import { needsPosix, until } from "@holdfast/testkit";

import { CommandHarness, served } from "./testing/command-harness.ts";

const NEEDS_SHELL = { skip: needsPosix("a POSIX shell") };

let isBroken = true;
const notified: string[] = [];

async function charge(ctx: Context): Promise<void> {
  await ctx.run("charge", () => {
    if (isBroken) throw new TerminalError("declined");
  });
}

/** The journal does not show whether the last step handled the error. */
async function order(ctx: Context, step: string): Promise<void> {
  try {
    await charge(ctx);
  } finally {
    await ctx.run(step, () => void notified.push(step));
  }
}

const shop = service("shop", { one: order, many: order });
let gate = Promise.resolve();
const account = object("account", {
  deposit: async (ctx) => {
    const balance = (await ctx.state.get("balance")) ?? 0;
    await ctx.run("collect", () => void notified.push("collect"));
    await ctx.run("wait", async () => {
      if (isBroken) throw new TerminalError("down");
      await gate;
    });
    ctx.state.set("balance", balance + 10);
  },
  balance: (ctx) => ctx.state.get("balance"),
});

const harness = await CommandHarness.open([shop, account]);
const { run, json, text, refused } = harness.commands;
const { invocations } = harness.client.admin;

const settled = () =>
  until(async () => (await invocations.count()).items.every(({ status }) => status === "completed"));

async function fail(target: string, ...inputs: readonly string[]): Promise<string[]> {
  isBroken = true;
  const ids = [];
  for (const input of inputs) ids.push((await json("send", target, JSON.stringify(input))).invocationId);
  await settled();
  isBroken = false;
  notified.length = 0;
  return ids;
}

/** Returns the arguments of each printed command, as a shell reads them. */
function commandsIn(output: string): string[][] {
  return [...output.matchAll(/^ {2}holdfast (.*)$/gm)].map(([, line]) =>
    execFileSync("sh", ["-c", `printf '%s\\0' ${line}`], { encoding: "utf8" })
      .split("\0")
      .slice(0, -1),
  );
}

test("each printed command answers the question of one invocation", NEEDS_SHELL, async () => {
  for (const [answer, name] of ["mail Ada's $HOME", "-17"].entries()) {
    const [id] = await fail("shop/one", name);
    const words = ["invocations", "restart", id, "--from", "failed"];
    const { details } = await refused(4, "restart-unsafe", ...words, "--dry-run");
    assert.deepEqual([details.questions[0].name, details.questionCount], [name, 1]);
    const { code, stderr } = await run(...words);
    assert.equal(code, 4);
    assert.match(stderr, /It was regular work[^]*It handled the error/);
    await text(...commandsIn(stderr)[answer]);
    await settled();
    assert.deepEqual(notified, answer === 0 ? [] : [name]);
  }
});

test("a group's questions are counted, and one command answers them all", NEEDS_SHELL, async () => {
  await fail("shop/many", "mail", "mail", "text");
  const words = ["invocations", "restart", "shop/many", "--result", "failure", "--from", "failed"];
  const dryRun = await run(...words, "--dry-run", "--json");
  assert.equal(dryRun.code, 1);
  assert.deepEqual(
    JSON.parse(dryRun.stdout).questions.map(({ name, kind, count }) => [name, kind, count]),
    [
      ["mail", "after-failure", 2],
      ["text", "after-failure", 1],
    ],
  );
  const { code, stderr } = await run(...words, "--yes");
  assert.equal(code, 1);
  assert.match(stderr, /^mail +2 +succeeded \(after the failure\) +need your choice$/m);
  const [job] = await invocations.bulkActions();
  assert.match((await run("jobs", "describe", job.id)).stderr, /--keep mail [^]*--rerun text /);
  const misspelled = await run(...words, "--yes", "--rerun", "mial", "--others", "keep");
  assert.deepEqual([misspelled.code, misspelled.stdout], [1, "0 of 3 restarted.\n"]);
  assert.match(misspelled.stderr, /names "mial".*--repeat-step/);
  assert.match(await text(...commandsIn(stderr)[0]), /^3 of 3 restarted/);
  await settled();
  assert.deepEqual(notified, []);
});

test("restarts that stop at the lock are reported, and --reread-state restarts each original once", async () => {
  await fail("account/ada/deposit", "1", "2", "3", "4", "5");
  const words = ["invocations", "restart", "account", "--result", "failure", "--from", "failed", "--yes"];
  const { promise, resolve } = Promise.withResolvers<void>();
  gate = promise;
  const first = await run(...words);
  resolve();
  assert.match(first.stderr, /^4 restarts had to wait for a lock, and may still stop/m);
  await settled();
  assert.equal(await json("call", "account/ada/balance"), 10);

  const second = await run(...words);
  assert.equal(second.code, 1);
  assert.match(second.stderr, /choices: 4 invocations[^]*--yes --reread-state$/m);

  const third = await json(...words, "--reread-state");
  assert.deepEqual([third.done, third.failedCount, third.waitingForLock], [4, 0, undefined]);
  await settled();
  assert.equal((await json(...words, "--reread-state")).done, 0);
  assert.deepEqual([await json("call", "account/ada/balance"), notified], [50, []]);
});

test("a rollback passes the choices to its restarts", NEEDS_SHELL, async () => {
  await using good = await served([service("billing", { order })]);
  await using bad = await served([service("billing", { order })]);
  for (const { url } of [good, bad]) await text("deployments", "register", url);
  await fail("billing/order", "mail");
  const words = ["services", "rollback", "billing", "--reason", "orders fail", "--yes"];
  await refused(2, "usage", ...words, "--keep", "mail");
  const { code, stderr } = await run(...words, "--restart-failed");
  assert.equal(code, 1);
  assert.match(await text(...commandsIn(stderr)[1]), /1 of 1 restarted/);
  await settled();
  assert.deepEqual(notified, ["mail"]);
});
