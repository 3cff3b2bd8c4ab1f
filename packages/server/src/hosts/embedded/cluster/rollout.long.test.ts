/** Tests replicas with different definitions, and their graceful stop. The log is in PostgreSQL. */

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { DatabaseSync } from "node:sqlite";
import { after, before, describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { event, handler, object, raw, service, verifyGitHub, workflow } from "@holdfast/sdk";
import {
  BUSY_MACHINE_LIMITS,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";
import { z } from "zod";

import { Holdfast } from "../../../index.ts";
import { readDocument } from "../../../runtime/index.ts";
import { Invoker } from "../../../runtime/invoker/invoker.ts";
import { paid, v1, v2 } from "../testing/shop-releases.ts";
import { formatEvents } from "../testing/stream-harness.ts";

const whenReady = ({ cluster }: Holdfast) => until(() => cluster.notReadyReason === undefined);
const whenReported = (leader: Holdfast, replicas: number) =>
  until(async () => (await leader.metrics()).includes(`holdfast_cluster_servers ${replicas}\n`));
/** Waits until the leader has decided against handing over to this many sets of definitions, including its own. */
const whenPassedOver = ({ engine }: Holdfast, count: number) =>
  until(() => JSON.parse(readDocument(engine.tables, "embedded-leader")).plan.passedOver.length === count);

/** Returns the results of the event's subscribers. */
async function emit(engine: Holdfast, id: string): Promise<unknown[]> {
  const { started } = await engine.emit(paid, id);
  return Promise.all(started.map(({ invocationId }) => engine.handle(invocationId).attach()));
}

describe(
  "a rollout of embedded replicas",
  { skip: postgresPrograms() === undefined && "needs PostgreSQL" },
  () => {
    let folder: TemporaryDirectory;
    let postgres: PostgresServer;
    let count = 0;
    before(async () => {
      folder = new TemporaryDirectory();
      postgres = await PostgresServer.start();
    });
    after(async () => {
      await postgres.stop();
      folder[Symbol.dispose]();
    });
    /** Starts a leader on a new log. `open` adds a replica. */
    const start = async (t: TestContext, first, options = {}) => {
      const log = postgres.url(`log_${count++}`);
      const open = async (services, cluster = {}) => {
        const engine = await Holdfast.open({
          dir: folder.file(`replica-${count++}`),
          services,
          cluster: { log, takeOverAfter: "1m", ...cluster },
          limits: BUSY_MACHINE_LIMITS,
          log() {},
          onWarning() {},
          ...options,
        });
        t.after(() => engine.close());
        return engine;
      };
      const leader = await open(first);
      await leader.cluster.whenLeader();
      const spawnV2 = () => {
        const program = new URL("../testing/shop-releases.ts", import.meta.url);
        const child = fork(program, [folder.file(`replica-${count++}`), log], { execArgv: [] });
        const exited = once(child, "exit");
        t.after(async () => {
          child.kill("SIGKILL");
          await exited;
        });
        return child;
      };
      return { leader, open, spawnV2 };
    };

    it("the newest definitions lead through a restart of old code, a rollback and a second rollout", async (t) => {
      const { leader: old, open } = await start(t, [v1]);
      const next = await open([v2]);
      const early = Promise.all([
        emit(next, "a"),
        next.call(v2.price, "1"),
        next.schedules.create("extra", v2.report, { cron: "0 3 * * *" }),
      ]);
      await whenReady(next);
      assert.equal(next.cluster.isLeader, true);
      assert.deepEqual((await early).slice(0, 2), [["a"], "1"]);
      await old.close();
      const restarted = await open([v1]);
      await whenReady(restarted);
      assert.equal(await restarted.call(v1.version), 2);
      await next.close();
      assert.equal(await restarted.call(v1.version), 1);
      await assert.rejects(restarted.send(v2.report), { code: "handler-not-found" });
      assert.deepEqual(await emit(await open([v2]), "b"), ["b"]);
    });

    it("a replica can finish an upgrade as soon as `whenLeader` resolves", async (t) => {
      const { leader, open } = await start(t, [v1]);
      const { cluster } = await open([v1]);
      await Promise.all([cluster.whenLeader().then(() => cluster.finishUpgrade()), leader.close()]);
      assert.equal(cluster.pendingUpgrade, undefined);
    });

    it("an older replica replaces a frozen or killed newer one, and gives the leadership back", async (t) => {
      const { leader, open, spawnV2 } = await start(t, [v1]);
      const child = spawnV2();
      const old = await open([v1], { takeOverAfter: "3s" });
      await leader.close();
      for (const signal of ["SIGSTOP", "SIGKILL"]) {
        await until(async () => (await old.call(v1.version)) === 2);
        child.kill(signal);
        await old.cluster.whenLeader();
        assert.equal(await old.call(v1.version), 1);
        child.kill("SIGCONT");
      }
    });

    it("a renamed subscriber gets each event of both releases once, also after a rollback", async (t) => {
      const mail = (result: string) => ({ send: handler({ on: paid }, async () => result) });
      const { leader: old, open } = await start(t, [service("mail", mail("old"))]);
      const next = await open([service("receipts", { renamedFrom: "mail" }, mail("new"))]);
      assert.deepEqual([await emit(next, "a"), await emit(old, "b")], [["new"], ["new"]]);
      await next.close();
      assert.deepEqual(await emit(old, "c"), ["old"]);
    });

    it("a removal takes effect when the last old replica stops, and its rollback immediately", async (t) => {
      const points = service("points", { add: handler({ on: paid }, async () => "points") });
      const { leader: first, open } = await start(t, [v1, points]);
      const second = await open([v1, points]);
      const removal = await open([v1]);
      await Promise.all([whenReady(removal), whenPassedOver(first, 2)]);
      assert.deepEqual([await emit(removal, "a"), removal.cluster.leader.epoch], [["points"], 1]);
      await first.close();
      await second.cluster.whenLeader();
      await whenReady(removal);
      assert.deepEqual(await emit(removal, "b"), ["points"]);
      await second.close();
      assert.deepEqual(await emit(removal, "c"), []);
      const rollback = await open([v1, points]);
      assert.deepEqual(await Promise.all([emit(rollback, "d"), rollback.call(points.add, "")]), [
        ["points"],
        "points",
      ]);
      assert.equal(rollback.cluster.isLeader, true);
    });

    it("a newer replica that only a follower covers becomes ready, and leads when that follower stops", async (t) => {
      const [a, b, c] = ["a", "b", "c"].map((name) => service(name, { run: async () => name }));
      const { leader: covering, open } = await start(t, [v1, a, b]);
      const leader = await open([v1, c]);
      await leader.cluster.whenLeader();
      await whenPassedOver(leader, 2);
      const covered = await open([v1, a]);
      // The call is held until the leader has passed over this replica.
      await assert.rejects(covered.call(a.run), { code: "service-not-found" });
      await Promise.all([whenReady(covered), whenReady(covering)]);
      assert.deepEqual([leader.cluster.isLeader, leader.cluster.leader.epoch], [true, 2]);
      await covering.close();
      await covered.cluster.whenLeader();
      assert.equal(await leader.call(a.run), "a");
    });

    it("after a release has removed a subscriber and changed a schema, an older replica's events proceed and its calls are rejected", async (t) => {
      const { leader: first, open } = await start(t, [v2]);
      const preferred = await open([v1]);
      await preferred.cluster.whenLeader();
      assert.deepEqual(await emit(first, "a"), []);
      assert.equal(await first.call(v2.version), 1);
      await assert.rejects(first.send(v2.report), { code: "handler-not-found" });
      await preferred.close();
      assert.deepEqual([await first.call(v2.report), await emit(first, "b")], ["report", ["b"]]);
    });

    it("a restarted replica with a services function warns of the events that a partial leader skips, and they can be redelivered", async (t) => {
      const mail = service("mail", { send: handler({ on: paid }, async (_ctx, id) => void seen.push(id)) });
      const [seen, warnings] = [[], []];
      const options = { console: { port: 0 }, onWarning: (message) => warnings.push(message) };
      const { leader: full, open } = await start(t, () => [v1, mail], options);
      const partial = await open([v1]);
      await full.close();
      await partial.cluster.whenLeader();
      const restarted = await open(() => [v1, mail]);
      assert.deepEqual([await emit(restarted, "a"), await emit(restarted, "b")], [[], []]);
      const missed = () =>
        warnings.filter((each) => each.endsWith("events redeliver paid mail/send --missed"));
      await until(() => missed().length > 0);
      await restarted.cluster.catchUp();
      assert.equal(missed().length, 1);
      await partial.close();
      await restarted.cluster.whenLeader();
      const response = await fetch(new URL("/events/redeliver", restarted.consoleUrl), {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ name: "paid", service: "mail", handler: "send", missed: true }),
      });
      assert.equal(response.status, 200, await response.text());
      await until(() => seen.length === 2);
    });

    it("a leader without services keeps the triggers, and hands over even to a services function", async (t) => {
      const { leader: worker, open } = await start(t, [v2]);
      const web = await open([]);
      await worker.close();
      const { started } = await web.emit(paid, "a");
      assert.equal((await web.schedules.get("shop/report")).handler, "report");
      await open(() => [v2]);
      assert.equal(await web.handle(started[0].invocationId).attach(), "a");
    });

    it("the events of a new log wait for the first services, in order, and are delivered once", async (t) => {
      const [ordered, refunded] = [event("ordered"), event("refunded")];
      const seen: unknown[] = [];
      const record = async (_ctx, id) => void seen.push(id);
      const ledger = object("ledger", { add: handler({ on: [paid, ordered], cancelOn: refunded }, record) });
      const warnings = [];
      const { leader: first, open } = await start(t, [], { onWarning: (message) => warnings.push(message) });
      const early = Array.from({ length: 70 }, (_, index) => `a${index}`);
      await first.emit(paid, "without a key");
      for (const [index, id] of early.entries())
        await first.emit(index % 3 === 0 ? ordered : paid, id, { key: "k" });
      await first.emit(paid, "cancelled", { key: "other" });
      await first.emit(refunded, "", { key: "other" });
      const web = await open([]);
      await first.close();
      await web.emit(ordered, "b", { key: "k" });
      await (await open([ledger])).emit(paid, "c", { key: "k" });
      await web.call(ledger.add, "k", "d");
      const late = object("late", { add: handler({ on: paid }, record) });
      await (await open([ledger, late])).call(late.add, "k", "e");
      assert.deepEqual(seen, [...early, "b", "c", "d", "e"]);
      assert.match(warnings.join(), /did not reach all subscribers: .* needs a key/);
    });

    it("a release that returns to earlier definitions warns of its skipped subscriber, whose events can be redelivered", async (t) => {
      const [warnings, seen] = [[], []];
      const send = handler({ on: paid }, async () => {});
      const points = service("points", {
        add: handler({ on: paid }, async (_ctx, id) => void seen.push(id)),
      });
      const release = [service("notify", { renamedFrom: "mail" }, { send }), points];
      const { leader, open } = await start(t, release, {
        console: { port: 0 },
        onWarning: (message) => warnings.push(message),
      });
      const reverted = await open([service("mail", { renamedFrom: "notify" }, { send })]);
      await reverted.cluster.whenLeader();
      await leader.close();
      warnings.length = 0;
      const again = await open(release);
      await emit(again, "a");
      assert.deepEqual(warnings.join().match(/redeliver \S+ \S+/g), ["redeliver paid points/add"]);
      await reverted.close();
      await again.cluster.whenLeader();
      const [, time] = /--after (\S+Z)/.exec(warnings.join());
      const response = await fetch(new URL("/events/redeliver", again.consoleUrl), {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ name: "paid", service: "points", handler: "add", after: time }),
      });
      assert.equal((await response.json()).delivered, 1);
      await until(() => seen.includes("a"));
    });

    it("a call to a retired service is rejected on a follower that still has its code", async (t) => {
      const points = service("points", { add: async () => {} });
      const { leader, open } = await start(t, [v1, points]);
      await leader.engine.propose({ kind: "retire-service", service: "points", isRetired: true });
      await (await open([v2])).cluster.whenLeader();
      await assert.rejects(leader.call(points.add), {
        code: "service-not-found",
        hint: /services reinstate points/,
      });
    });

    it("after the rollback of a rename, the unserved calls name the renamedFrom options that resume them", async (t) => {
      const run = async () => "sent";
      const { leader: old, open } = await start(t, [service("mail", { send: run })]);
      const notify = service(
        "notify",
        { renamedFrom: "mail" },
        { post: handler({ renamedFrom: "send" }, run) },
      );
      const next = await open([notify]);
      const { invocationId } = await next.send(notify.post, undefined, { delay: "1d" });
      await next.close();
      assert.match(
        (await old.unserved()).groups[0].edit,
        /renamedFrom: "notify" on the service mail and renamedFrom: "post" on the handler mail\/send/,
      );
      const fixed = await open([
        service("mail", { renamedFrom: "notify" }, { send: handler({ renamedFrom: "post" }, run) }),
      ]);
      await fixed.cluster.whenLeader();
      await fixed.handle(invocationId).act("reschedule", { delay: "0s" });
      assert.equal(await fixed.handle(invocationId).attach(), "sent");
    });

    it("an unrelated replica leads only while it is alone", async (t) => {
      const { leader: worker, open } = await start(t, [v2]);
      const other = await open([service("other", { run: async () => {} })]);
      await whenReady(other);
      assert.equal(worker.cluster.isLeader, true);
      await worker.close();
      await other.cluster.whenLeader();
      assert.deepEqual(await emit(await open([v2]), "a"), ["a"]);
    });

    it("work that needs new code survives a term of a replica with old code", async (t) => {
      const version = (step: string) =>
        workflow("order", { promises: { paid: z.boolean() } }, async (ctx) => [
          await ctx.run(step, () => step),
          await ctx.promise("paid"),
        ]);
      const order = version("new");
      const tools = service("tools", {
        echo: async (_ctx, input) => input,
        ask: async (ctx) => {
          const { id, promise } = ctx.awakeable();
          ctx.stream("s").write(id);
          return promise;
        },
      });
      const { leader: old, open } = await start(t, [version("old"), v1]);
      const next = await open([order, tools, v2]);
      await whenReady(next);
      const running = [await next.send(order, "a"), await next.send(tools.ask)];
      const [id] = formatEvents([(await next.stream("s").next()).value]);
      const delayed = await Promise.all(
        [tools.echo, v2.mail, v2.price].map((ref) => next.send(ref, "late", { delay: "1d" })),
      );
      await next.close();
      await assert.rejects(old.call(tools.echo, 1), { code: "service-not-found" });
      await old.promise(order, "a", "paid").resolve(true);
      await old.resolveAwakeable(id, "done");
      for (const { invocationId } of delayed)
        await old.handle(invocationId).act("reschedule", { delay: "0s" });
      const ids = [...running, ...delayed].map(({ invocationId }) => invocationId);
      await until(() =>
        ids.every((each) => ["paused", "backing-off", "completed"].includes(old.describe(each).status)),
      );
      await open([order, tools, v2]);
      assert.deepEqual(await Promise.all(ids.map((each) => old.handle(each).attach())), [
        ["new", true],
        "done",
        "late",
        "late",
        "late",
      ]);
    });

    it("a stopping leader leaves a handler to its successor once a new step of it is slow", async (t) => {
      const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      t.after(() => [first, second].map(({ resolve }) => resolve()));
      const step = t.mock.fn(async (index: number) => {
        await [first, second][index]?.promise;
        return leader.cluster.isLeader;
      });
      const jobs = service("jobs", { work: (ctx, index) => ctx.run("step", () => step(index)) });
      const { leader, open } = await start(t, [jobs, v1], { drainTimeout: "2m" });
      const follower = await open([jobs, v1]);
      const suspend = t.mock.method(Invoker.prototype, "askToSuspend");
      const whenSuspending = ({ invocationId }) =>
        until(() => suspend.mock.calls.some(({ arguments: [id] }) => id === invocationId));
      const sent = [await follower.send(jobs.work, 0)];
      await whenReported(leader, 2);
      const stopped = leader.close();
      await whenSuspending(sent[0]);
      sent.push(await follower.send(jobs.work, 1));
      await until(() => step.mock.callCount() === 2);
      // The second step must count as slow before the first one ends.
      await sleep(1_500);
      first.resolve();
      await whenSuspending(sent[1]);
      sent.push(await follower.send(jobs.work, 2));
      assert.equal(await follower.call(v1.version), 1);
      second.resolve();
      await stopped;
      assert.deepEqual(await Promise.all(sent.map((each) => each.attach())), [true, true, false]);
      assert.equal(step.mock.callCount(), 3);
    });

    for (const action of ["close", "handOver"])
      it(`a leader serves calls, webhooks, outbox rows and streams until ${action} has finished a step`, async (t) => {
        const finish = Promise.withResolvers<void>();
        t.after(() => finish.resolve());
        const step = t.mock.fn(() => finish.promise);
        const jobs = service("jobs", {
          slow: async (ctx) => [
            await ctx.run("first", step),
            await ctx.run("second", () => leader.cluster.isLeader),
          ],
          write: async (ctx) => ctx.stream("s").write("item"),
          push: handler({ input: raw, verify: verifyGitHub({ secret: "secret" }) }, async () => "pushed"),
        });
        const path = folder.file(`${action}.db`);
        using db = new DatabaseSync(path, { timeout: 60_000 });
        db.exec(`CREATE TABLE holdfast_outbox (id integer PRIMARY KEY, handler, object_key, input, delay, scope, limit_key,
        idempotency_key, queue, created_at, claim, error)`);
        const { leader, open } = await start(t, [jobs], {
          drainTimeout: "2m",
          outbox: { url: `sqlite:${path}` },
        });
        const follower = await open([jobs]);
        const slow = await follower.send(jobs.slow);
        await until(() => step.mock.callCount() === 1);
        await whenReported(leader, 2);
        const suspend = t.mock.method(Invoker.prototype, "askToSuspend");
        const stopped = action === "close" ? leader.close() : leader.cluster.handOver();
        await until(() => suspend.mock.calls.some(({ arguments: [id] }) => id === slow.invocationId));
        const headers = {
          "x-hub-signature-256": `sha256=${createHmac("sha256", "secret").update("body").digest("hex")}`,
        };
        const push = () =>
          follower.call(jobs.push, "body", { headers: { ...headers, "x-github-delivery": `${count++}` } });
        assert.equal(await push(), "pushed");
        db.exec("INSERT INTO holdfast_outbox (handler) VALUES ('jobs/write')");
        assert.deepEqual(formatEvents([(await follower.stream("s").next()).value]), ["item"]);
        assert.equal(leader.cluster.isLeader, true);
        finish.resolve();
        while (!follower.cluster.isLeader) assert.equal(await push(), "pushed");
        await stopped;
        assert.deepEqual([(await slow.attach())[1], step.mock.callCount()], [false, 1]);
      });
  },
);
