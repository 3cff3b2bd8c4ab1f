/**
 * Raises every kind of incident and runs each command that `holdfast incidents` prints for it, split into arguments by a
 * real shell.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http2";
import { test, type TestContext } from "node:test";

import { DAY, HoldfastError, INCIDENT_KINDS } from "@holdfast/protocol";
import { event, handler, object, serve, service, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";
import { z } from "zod";

import { serveAdmin } from "../../server/src/monitoring/incidents/testing/harness-admin.ts";
import { WatchHarness } from "../../server/src/monitoring/incidents/testing/watch-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const AWKWARD = `-it's "$HOME" \`pwd\` * !x ;\\ é`;
/** These need Restate's SDK, hours of history or a series of releases, and have their own tests below. */
const RAISED_SEPARATELY = new Set(["deadlock", "disk", "doubled-trigger", "missed-events"]);
const SCOPE = "-acme";
const tags = (customer: string) => ({ customer });
const repeat = (count: number, send: (n: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, n) => send(n)));
const fail = (error: Error) => () => Promise.reject(error);

/** Serves the harness's engine, and returns a function that runs a command line against it as the operator "ada". */
async function shellOf(t: TestContext, harness: WatchHarness) {
  const { url, token } = await serveAdmin(t, harness);
  const variables = { HOLDFAST_ADMIN_URL: url, HOLDFAST_TOKEN: token };
  return async (line: string) => {
    const script = `holdfast() { printf '%s\\0' "$@"; }; URL=${url}; ${line}`;
    const words = execFileSync("bash", ["-c", script], { encoding: "utf8" }).split("\0").slice(0, -1);
    // A terminal at which the operator confirms every question.
    const options = { variables: { ...variables, NO_COLOR: "1" }, isTerminal: true, stdin: "y\n" };
    return await runInProcess(words, { ...options, now: () => harness.past.clock.now() });
  };
}

function company(harness: () => WatchHarness, charged: string[], gateway: { isDown: boolean }) {
  const patient = { tags, retry: { attempts: 100, initial: "1h", max: "1h" } };
  const charge = handler(patient, (ctx, customer: string) =>
    ctx.run("charge", () => assert.ok(!gateway.isDown && charged.push(customer), "the gateway is down")),
  );
  const book = async (ctx, error: Error) => {
    await ctx.run("deposit", () => void charged.push(ctx.invocationId), { undo: fail(error) });
    throw new TerminalError("no courier");
  };
  const stopping = { cron: "5 9 * * *", pauseOnFailure: true };
  const approval = workflow("approval", { promises: { [AWKWARD]: z.boolean() } }, (ctx) =>
    ctx.promise(AWKWARD),
  );
  const rollouts = service("rollouts", {
    region: (ctx) => ctx.sleep("1d").catch(() => ctx.sleep("1d")),
    all: (ctx) =>
      Promise.all([ctx.call(rollouts.region), ctx.sleep("1s").then(fail(new TerminalError(AWKWARD)))]),
  });
  return {
    rollouts,
    billing: service("billing", { charge }),
    push: service("push", { notify: fail(new TerminalError(AWKWARD)) }),
    shipping: service(
      "shipping",
      { retry: { attempts: 1 } },
      {
        ship: async (ctx, fails: boolean) => (fails ? fail(new Error(AWKWARD))() : ctx.sleep("30d")),
      },
    ),
    bookings: service("bookings", {
      rejected: (ctx) => book(ctx, new TerminalError(AWKWARD)),
      stuck: handler({ retry: patient.retry }, (ctx) => book(ctx, new Error(AWKWARD))),
    }),
    jobs: service("jobs", {
      payout: handler({ schedule: stopping }, fail(new TerminalError(AWKWARD))),
      report: handler({ schedule: { every: "5m" } }, (ctx) => ctx.awakeable().promise),
      close: handler({ schedule: { cron: "@monthly" } }, async () => {}),
    }),
    accounts: object("accounts", {
      raise: async (ctx) => {
        await ctx.call(approval, ctx.key, undefined, { scope: SCOPE });
        await ctx.sleep("1d");
      },
    }),
    search: service("search", {
      index: (ctx, ms: number) =>
        ctx.run("write", ({ signal }) =>
          Promise.race([
            harness().takes(ms),
            new Promise((done) => signal.addEventListener("abort", done)),
          ]).then(() => {}),
        ),
    }),
    mail: service("mail", { send: handler({ tags }, async () => {}) }),
    reminders: service("reminders", { remind: (ctx) => ctx.sleep("300d") }),
    approval,
  };
}

async function badMorning(t: TestContext, charged: string[], gateway: { isDown: boolean }) {
  const all = company(() => harness, charged, gateway);
  const harness: WatchHarness = await WatchHarness.start(t, [all.reminders]);
  await harness.past.client.send(all.reminders.remind);
  await harness.after(0);
  const old = harness.past.engine.tables.service("reminders").deployment;
  await harness.release("second", Object.values(all));
  await harness.outage(85 * DAY, "second", Object.values(all));
  await repeat(10, () => harness.past.client.send(all.search.index, 20));
  await harness.after(0);
  gateway.isDown = true;
  const { client, engine } = harness.past;
  await harness.setRule("handler:mail/*", { rate: { limit: 1, periodMs: 60_000, burst: 1 } });
  await harness.setRule("-held", { concurrency: 0 });
  await harness.setRule(`handler:accounts/${AWKWARD}2/*`, { concurrency: 0 });
  await repeat(12, (n) => client.send(all.billing.charge, `${AWKWARD}${n}`));
  await repeat(25, () => client.send(all.push.notify));
  await repeat(30, () => client.send(all.mail.send, AWKWARD));
  await repeat(5, () => client.send(all.search.index, 2_000));
  await repeat(2, () => client.send(all.accounts.raise, AWKWARD));
  await repeat(2, () => client.send(all.bookings.rejected));
  const invalid = new HoldfastError("input-invalid", {
    service: "reminders",
    handler: "remind",
    reason: AWKWARD,
  });
  for (let n = 0; n < 5; n++) engine.meters.rejected.record(invalid);
  await client.send(all.bookings.stuck);
  await client.send(all.rollouts.all);
  await client.send(all.search.index, DAY);
  await client.send(all.shipping.ship, true);
  const { invocationId: held } = await client.send(all.shipping.ship, false);
  await harness.after(0);
  await engine.propose({ kind: "pause", id: held });
  harness.problems = [{ code: "backup-failed", message: AWKWARD }];
  return { harness, held, old };
}

test("every command of every kind of incident works, and none repeats a side effect", async (t) => {
  const charged: string[] = [];
  const gateway = { isDown: false };
  const { harness, held, old } = await badMorning(t, charged, gateway);
  harness.away.add(old);
  const report = await harness.after(17);
  const open = [...report.open, ...report.failed];
  assert.deepEqual(
    new Set(open.map(({ kind }) => kind)),
    new Set(INCIDENT_KINDS).difference(RAISED_SEPARATELY),
  );
  const shell = await shellOf(t, harness);
  const statusOfHeld = () => harness.past.engine.tables.invocations.get(held).status;
  const before = charged.length;
  const printed = new Map();
  const rejected = [];
  for (const { id, kind } of open)
    printed.set(id, [kind, (await shell(`holdfast incidents describe ${id}`)).stdout]);
  // The paused call comes last, so that any other command that resumes it is noticed.
  const texts = [...printed.values()].toSorted(
    ([a], [b]) => Number(a === "paused-runs") - Number(b === "paused-runs"),
  );
  for (const [kind, text] of texts) {
    assert.equal(statusOfHeld(), "paused");
    const lines = Array.from(text.matchAll(/^ {2}[^:\n]+: (holdfast .*)$/gm), ([, line]) => line);
    assert.ok(lines.length > 0, text);
    for (const line of lines) {
      const { code, stdout, stderr } = await shell(line.replace(/ VALUE$/, " true"));
      // The undo of these bookings has failed, so their repair must ask.
      const asks = line.startsWith("holdfast repair ") && text.includes("bookings/rejected");
      if (code !== (asks ? 6 : 0)) rejected.push(`${kind}: ${line}: ${stdout}${stderr}`);
      await harness.past.advanceTo(harness.past.clock.now());
    }
  }
  assert.deepEqual(rejected, []);
  assert.notEqual(statusOfHeld(), "paused");
  gateway.isDown = false;
  await shell("holdfast services resume billing/charge");
  await harness.after(1);
  const again = charged.slice(before);
  assert.deepEqual([again.length, new Set(again).size], [12, 12]);
});

/** Runs the command of the incident's first action. */
async function followAdvice(t: TestContext, harness: WatchHarness, kind: string): Promise<string> {
  const find = async () => (await harness.after(0)).open.find((one) => one.kind === kind);
  const { id } = await until(find, `an incident of the kind ${kind}`);
  const shell = await shellOf(t, harness);
  const [, command] = /^ {2}[^:\n]+: (holdfast .*)$/m.exec(
    (await shell(`holdfast incidents describe ${id}`)).stdout,
  );
  const { code, stdout, stderr } = await shell(command);
  assert.equal(code, 0, `${command}: ${stdout}${stderr}`);
  return command;
}

test("the command of a deadlock frees its keys", async (t) => {
  const settle = async (ctx, [next, ...rest]) => {
    if (next !== undefined) await ctx.objectClient({ name: "wallets" }, next).settle(rest);
  };
  const services = [restate.object({ name: "wallets", handlers: { settle } })];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  server.on("session", (session) => session.unref());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  const harness = await WatchHarness.start(t, [service("idle", { go: async () => {} })]);
  const { engine, client } = harness.past;
  const url = `http://127.0.0.1:${server.address().port}`;
  const options = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };
  const manifest = await engine.discover(url, {});
  await engine.propose({ kind: "register-deployment", id: "dp_wallets", url, manifest, ...options });
  const { invocationId } = await client.send(object("wallets", { settle }).settle, "ada", ["bo", "ada"]);
  await until(() => engine.meters.count("queued") === 1, "the wallets wait for each other");

  assert.match(await followAdvice(t, harness, "deadlock"), /^holdfast invocations cancel /);
  await until(
    () => engine.tables.invocations.get(invocationId).status === "completed",
    "the first call ends",
  );
  assert.deepEqual(await harness.kindsAfter(0), []);
});

test("the plan that a broken release suggests moves its calls to the healthy one", async (t) => {
  const charged: number[] = [];
  const retry = { attempts: 100, initial: "1h", max: "1h" };
  const billing = (run) =>
    service("billing", { charge: handler({ retry }, (ctx, n: number) => ctx.run("charge", () => run(n))) });
  const healthy = billing((n: number) => void charged.push(n));
  const harness = await WatchHarness.start(t, [healthy]);
  await repeat(5, (n) => harness.past.client.send(healthy.charge, n));
  await harness.after(1);
  await harness.release("second", [billing(fail(new Error(AWKWARD)))]);
  const endpoint = await serve({ services: [healthy], port: 0, log: () => {}, drainTimeout: 0 });
  t.after(() => endpoint.close());
  await harness.past.moveTo("first", endpoint.url);
  await repeat(5, (n) => harness.past.client.send(healthy.charge, 5 + n));
  await harness.after(1);
  await until(
    async () => (await harness.after(0)).open[0].actions[0].kind === "roll-back",
    "a rollback is suggested",
  );

  const review = await followAdvice(t, harness, "failing");
  assert.match(review, /^holdfast services rollback billing --to \S+ --dry-run$/);
  const shell = await shellOf(t, harness);
  assert.match((await shell(review)).stderr, /repeat the command with --reason TEXT instead of --dry-run/);
  assert.equal(charged.length, 5);
  assert.equal((await shell(review.replace("--dry-run", "--reason broken"))).code, 0);
  await until(() => charged.length === 10, "all calls are charged");
  assert.equal(new Set(charged).size, 10);
});

test("the command for a doubled trigger resolves its incident", async (t) => {
  const release = (name: string) => [
    service("shop", { ping: async () => {} }),
    service(name, { send: handler({ on: event("paid") }, async () => {}) }),
  ];
  const harness = await WatchHarness.start(t, release("mail"));
  assert.deepEqual(await harness.kindsAfter(1), []);
  await harness.release("renamed", release("notify"));
  assert.deepEqual(await harness.kindsAfter(6), ["doubled-trigger ticket"]);
  assert.equal(await followAdvice(t, harness, "doubled-trigger"), "holdfast services retire mail");
  assert.deepEqual(await harness.kindsAfter(15), []);
});

test("the command for missed events delivers each of them once", async (t) => {
  const paid = event<number>("paid");
  const granted: number[] = [];
  const credits = (options) => [
    service("credits", {
      grant: handler(options, (ctx, n: number) => ctx.run("grant", () => void granted.push(n))),
    }),
  ];
  const harness = await WatchHarness.start(t, credits({ on: paid }));
  await harness.release("dropped", credits({}));
  await repeat(2, (n) => harness.past.client.emit(paid, n));
  await harness.release("restored", credits({ on: paid }));
  await harness.past.client.emit(paid, 2);
  await harness.after(6);

  assert.match(await followAdvice(t, harness, "missed-events"), /^holdfast events redeliver /);
  assert.deepEqual(await harness.kindsAfter(15), []);
  assert.deepEqual(
    granted.toSorted((a, b) => a - b),
    [0, 1, 2],
  );
});

test("the repair that is suggested after a schema was corrected runs each rejected event once", async (t) => {
  const thanked: string[] = [];
  const mail = (schema) => [
    service("mail", {
      thank: handler({ on: event("paid", { schema }) }, (ctx, order: string) =>
        ctx.run("thank", () => void thanked.push(order)),
      ),
    }),
  ];
  const harness = await WatchHarness.start(t, mail(z.number()));
  await repeat(2, (n) => harness.past.client.emit(event("paid"), `order-${n}`));
  await harness.after(1);
  await harness.release("corrected", mail(z.string()));
  const shell = await shellOf(t, harness);
  const { code, stdout } = await shell("holdfast incidents");
  const [preview] = /holdfast repair .*/.exec(stdout);
  assert.deepEqual([code, (await shell(preview)).code, thanked], [1, 0, []]);
  assert.equal((await shell(preview.replace("--dry-run", "--yes"))).code, 0);
  assert.deepEqual((await harness.after(1)).failed, []);
  assert.deepEqual(thanked.toSorted(), ["order-0", "order-1"]);
});

test("the command of a disk that is filling up works", async (t) => {
  const harness = await WatchHarness.start(t, [service("idle", { go: async () => {} })]);
  const fullAt = harness.past.clock.now() + 3 * DAY;
  harness.freeBytes = () => fullAt - harness.past.clock.now();
  await harness.after(8 * 60);
  assert.equal(await followAdvice(t, harness, "disk"), "holdfast health");
});

test("an acknowledgement names the operator, is audited, and changes the exit code and the health report", async (t) => {
  const harness = await WatchHarness.start(t, [service("idle", { go: async () => {} })]);
  harness.problems = [{ code: "degraded", message: "the disk is slow" }];
  await harness.after(0);
  const [{ id }] = (await harness.after(1)).open;
  const shell = await shellOf(t, harness);
  // These forms predate the subcommands and must keep working.
  for (const line of ["incidents", "incidents --all", "--json incidents", "incidents --admin-url $URL --all"])
    assert.equal((await shell(`holdfast ${line}`)).code, 1, line);
  const report = JSON.parse((await shell("holdfast incidents --all --json")).stdout);
  assert.deepEqual(Object.keys(report), ["at", "headline", "open", "healed"]);
  assert.match((await shell("holdfast health")).stdout, /Incidents:? +1 urgent incident\b/);

  const { stdout } = await shell(`holdfast incidents acknowledge ${id} --note 'moving the volume'`);
  assert.match(stdout, /Acknowledged by ada at .*: moving the volume/);
  assert.equal((await shell("holdfast incidents")).code, 0);
  assert.match((await shell("holdfast health")).stdout, /1 acknowledged incident\b/);
  await shell(`holdfast incidents unacknowledge ${id}`);
  assert.equal((await shell("holdfast incidents")).code, 1);
  assert.deepEqual(
    await harness.sent(3),
    ["began", "acknowledged", "unacknowledged"].map((event) => `${event} server page`),
  );
  const audit = (await shell("holdfast audit --json")).stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.deepEqual(
    audit.map(({ name, action, target, reason }) => [name, action, target, reason]),
    [
      ["ada", "unacknowledge incident", id, undefined],
      ["ada", "acknowledge incident", id, "moving the volume"],
    ],
  );
  assert.equal((await shell("holdfast incidents acknowledge inc_unknown")).code, 3);
});
