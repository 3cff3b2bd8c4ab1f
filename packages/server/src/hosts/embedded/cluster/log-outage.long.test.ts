/** Tests embedded replicas whose leader loses PostgreSQL for longer than its term lasts. */

import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";

import { service } from "@holdfast/sdk";
import { postgresPrograms, PostgresServer, TemporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "../../../index.ts";

const skip = postgresPrograms() === undefined && "needs PostgreSQL";
const eventually = (condition) => until(condition, String(condition), { msMax: 120_000 });

describe("a long outage of the log", { skip, concurrency: true }, () => {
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

  /** Each replica has its own database user, so that it can lose the log alone. */
  async function open(t: TestContext, schema: string, cluster = {}, options = {}) {
    const user = `replica_${count++}`;
    postgres.query(`CREATE USER ${user} SUPERUSER`);
    const runs: string[] = [];
    const warnings: string[] = [];
    const gates = { short: Promise.withResolvers(), long: Promise.withResolvers() };
    const jobs = service("jobs", {
      run: async (ctx, name: string) =>
        ctx.run("work", async () => {
          runs.push(name);
          await gates[name]?.promise;
          return name;
        }),
    });
    const log = Object.assign(new URL(postgres.url(schema)), { username: user }).href;
    const engine = await Holdfast.open({
      dir: folder.file(user),
      services: [jobs],
      cluster: { log, takeOverAfter: "4s", requestTimeout: "5m", ...cluster },
      log() {},
      onWarning: (message) => warnings.push(message),
      ...options,
    });
    t.after(() => engine.close());
    return {
      engine,
      warnings,
      cluster: engine.cluster,
      runs,
      gates,
      call: (name: string) => engine.call(jobs.run, name),
      expired: () => eventually(() => warnings.join().includes("No append has succeeded")),
      reconnect: () => postgres.query(`ALTER USER ${user} LOGIN`),
      disconnect: () => {
        postgres.query(`ALTER USER ${user} NOLOGIN`);
        postgres.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${user}'`);
      },
    };
  }

  it("a follower is not ready while only its leader has lost the log", async (t) => {
    const leader = await open(t, "stalled", { takeOverAfter: "1m" });
    await leader.cluster.whenLeader();
    const { cluster } = await open(t, "stalled", { takeOverAfter: "1m" });
    await eventually(() => cluster.notReadyReason === undefined);
    leader.disconnect();
    const accepted = leader.call("accepted");
    await eventually(() => /is rejecting calls: the shared log/.test(cluster.notReadyReason));
    const rejected = assert.rejects(leader.call("rejected"), { code: "not-ready" });
    leader.reconnect();
    await eventually(() => cluster.notReadyReason === undefined);
    assert.equal(await accepted, "accepted");
    await rejected;
  });

  /** Adds a follower that cannot take over, because it has lost the log too. */
  async function addDisconnectedFollower(t: TestContext, schema: string, leader) {
    const follower = await open(t, schema, { takeOverAfter: "30s" });
    await eventually(() => leader.cluster.hasSuccessor);
    follower.disconnect();
  }

  for (const mode of ["plain", "callbacks", "kept", "followed"])
    it(`a leader without a successor recovers, and its callers get their results (${mode})`, async (t) => {
      const terms = [];
      const onLeadershipLost = t.mock.fn();
      const options = {
        onLeader: (term) => void terms.push(term),
        onLeadershipLost,
        keepTermDuringOutage: mode === "kept",
      };
      const replica = await open(t, mode, mode === "plain" ? {} : options);
      const { cluster, runs, gates, call } = replica;
      const calls = [call("short"), call("long")];
      await eventually(() => runs.length === 2);
      if (mode === "followed") await addDisconnectedFollower(t, mode, replica);
      replica.disconnect();
      calls.push(call("unrecorded"));
      await eventually(() => cluster.notReadyReason);
      gates.short.resolve();
      await replica.expired();
      const ended = mode === "followed" ? 1 : 0;
      assert.equal(cluster.isLeader, mode === "kept");
      assert.match(cluster.notReadyReason, /log/);
      assert.equal(terms.filter(({ signal }) => signal.aborted).length, ended);
      const confirmed = cluster.confirmLeadership();
      if (ended) await assert.rejects(confirmed, { code: "not-leader" });

      replica.reconnect();
      if (!ended) await confirmed;
      await cluster.whenLeader();
      await cluster.confirmLeadership();
      gates.long.resolve();
      assert.deepEqual(await Promise.all(calls), ["short", "long", "unrecorded"]);
      assert.deepEqual(runs.toSorted(), [...(ended ? ["long"] : []), "long", "short", "unrecorded"]);
      assert.deepEqual([cluster.leader.epoch, onLeadershipLost.mock.callCount()], [1 + ended, ended]);
    });

  it("the cluster status does not show an expired term as leading", async (t) => {
    const replica = await open(t, "status", {}, { console: { port: 0 } });
    await replica.cluster.whenLeader();
    const status = async () => {
      const response = await fetch(new URL("/cluster", replica.engine.consoleUrl));
      const [{ role, isTermExpired }] = (await response.json()).servers;
      return [response.status, role, isTermExpired];
    };
    replica.disconnect();
    await replica.expired();
    assert.deepEqual(await status(), [200, "following", true]);
    replica.reconnect();
    await replica.cluster.whenLeader();
    assert.deepEqual(await status(), [200, "leading", undefined]);
  });

  it("a leader reports the loss of its last peer, unless it has replaced a single replica", async (t) => {
    const openPair = async (schema: string) => {
      const leader = await open(t, schema, { takeOverAfter: "1m" });
      await leader.cluster.whenLeader();
      const follower = await open(t, schema, { takeOverAfter: "15s" });
      await eventually(() => leader.cluster.hasSuccessor);
      return { leader, follower };
    };
    const reports = ({ warnings }) => warnings.filter((each) => each.includes("has no followers left"));
    const [replaced, left, failed] = await Promise.all(["replaced", "left", "failed"].map(openPair));
    await replaced.leader.engine.close();
    await replaced.follower.cluster.whenLeader();
    await left.follower.engine.close();
    failed.leader.disconnect();
    await eventually(() => reports(left.leader).length > 0 && reports(failed.follower).length > 0);
    assert.deepEqual(reports(replaced.follower), []);
    assert.match(await left.leader.engine.metrics(), /^holdfast_problems\{code="cluster-no-followers"\} 1$/m);
    failed.leader.reconnect();
    assert.match(await eventually(() => reports(failed.follower)[1]), /^Resolved: /);
  });

  it("a term can expire during onLeader", async (t) => {
    const terms = [];
    const onLeader = (term) =>
      terms.push(term) > 1
        ? undefined
        : new Promise((_, reject) => term.signal.addEventListener("abort", reject));
    const replica = await open(t, "starting", { onLeader });
    await eventually(() => terms.length === 1);
    await addDisconnectedFollower(t, "starting", replica);
    replica.disconnect();
    await eventually(() => terms[0].signal.aborted);
    replica.reconnect();
    assert.equal(await replica.call("later"), "later");
  });

  it("a kept term ends once a follower has taken over", async (t) => {
    const onLeadershipLost = t.mock.fn();
    const first = await open(t, "pair", { keepTermDuringOutage: true, onLeadershipLost });
    await first.cluster.whenLeader();
    const second = await open(t, "pair", { takeOverAfter: "15s" });
    await eventually(() => first.cluster.hasSuccessor);
    await first.cluster.confirmLeadership();
    first.disconnect();
    const pending = first.call("unrecorded");
    await eventually(() => onLeadershipLost.mock.callCount() === 1);
    assert.equal(first.cluster.isLeader, false);
    first.reconnect();
    assert.deepEqual([await pending, first.runs, second.runs], ["unrecorded", [], ["unrecorded"]]);
  });
});
