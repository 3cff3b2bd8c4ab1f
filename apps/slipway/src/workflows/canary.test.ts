import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { readCanary } from "../database/canaries.ts";
import { copyRows } from "../database/copy-rows.ts";
import { findRequest } from "../database/requests.ts";
import { CanaryWorld } from "../testing/canary-world.ts";
import { World } from "../testing/world.ts";

const ADA = { actor: "ada" };
const BAD = { errors: { fra: 50 } };

/** Starts a rollout that is at its first step. */
async function open(settings = {}) {
  const world = await World.open();
  world.machine.builder.settings = settings;
  const own = new CanaryWorld(world);
  const live = await own.deployFirst();
  const next = await world.deploy();
  const [fra] = world.machine.regions;
  return { world, own, live, next, fra, [Symbol.asyncDispose]: () => world[Symbol.asyncDispose]() };
}

describe("a canary rollout", () => {
  it("goes through its steps region by region, and starts workers only when it is live", async () => {
    await using world = await World.open();
    const own = new CanaryWorld(world);
    const [fra] = world.machine.regions;
    world.machine.builder.settings = { regions: ["iad", "fra"] };
    const live = await own.deployFirst();
    world.machine.builder.workers = [{ name: "mail", start: "node mail.js", count: 1 }];
    world.machine.builder.release = "migrate";
    const next = await world.deploy();
    const iad = world.machine.regions[1];
    for (const percent of [{ iad: 5 }, { iad: 50 }, { iad: 50, fra: 5 }, { iad: 50, fra: 50 }]) {
      assert.deepEqual([own.live, own.split?.deployment, own.split?.percent], [live, next, percent]);
      assert.deepEqual([iad.workers, iad.releases], [[], [`${next}: migrate`]]);
      assert.deepEqual((await world.production()).canary?.percent, percent);
      await own.serve(3);
    }
    assert.deepEqual(
      [own.live, own.split, fra.running, iad.workers],
      [next, undefined, [next], [`${next} mail`]],
    );
    const { state, steps } = await own.view(next);
    assert.equal(state, "passed");
    assert.deepEqual(
      steps.map(({ status, evidence }) => [status, evidence.at(-1)?.canary.requests]),
      Array.from({ length: 4 }, () => ["passed", 1_500]),
    );
  });

  it("rolls back immediately, keeps the evidence, and stops the canary only after it has drained", async () => {
    await using test = await open();
    const { world, own, live, next, fra } = test;
    const request = Promise.withResolvers<void>();
    world.machine.edge.requests.set(next, request.promise);
    await own.report(own.samples(BAD));
    assert.equal(own.split, undefined);
    await world.advance("10s");
    assert.deepEqual(fra.running, [live, next]);
    request.resolve();
    await world.advance("1s");
    const { status, failure, canary } = await world.views.deployment(next);
    assert.deepEqual([status, failure.code, canary.state], ["failed", "canary_failed", "rolled-back"]);
    assert.match(failure.message, /unhealthy in fra at 5%.*50 of 500 requests/);
    assert.deepEqual([own.live, fra.running, (await world.production()).held], [live, [live], undefined]);
    await using copy = await World.open();
    await copyRows(world.machine.database.read, copy.machine.database.read);
    assert.equal((await copy.views.deployment(next)).canary.steps[0].evidence[0].canary.serverErrors, 50);
  });

  it("keeps comparing a region that has completed its steps", async () => {
    await using test = await open({ regions: ["fra", "iad"] });
    await test.own.serve(6);
    assert.deepEqual(test.own.split?.percent, { fra: 50, iad: 5 });
    await test.own.serve(1, BAD);
    assert.match((await test.own.view(test.next)).summary, /unhealthy in fra at 50%/);
  });

  it("rolls back for a completed region while the current region has no traffic", async () => {
    await using test = await open({ regions: ["fra", "iad"] });
    const { world, own, next } = test;
    await own.serve(6);
    for (let round = 0; round < 3; round++) {
      const samples = own.samples().filter(({ canary }) => canary.region === "fra");
      for (const each of samples) if (each.canary.deployment === next) each.clientErrors = each.requests;
      await own.report(samples);
      await world.advance("10s");
    }
    assert.match((await own.view(next)).summary, /unhealthy in fra at 50%.*client errors/);
  });

  it("detects a failure that begins late in a long pause", async () => {
    await using test = await open();
    const { own, next } = test;
    await own.canaries.act("pause", next, ADA);
    await own.serve(3, { requests: 20_000 });
    await own.serve(31);
    assert.equal((await own.view(next)).state, "paused");
    await own.serve(2, BAD);
    assert.match((await own.view(next)).summary, /rolled back.*most recent requests.*server errors/);
  });

  for (const [outcome, errors, state] of [
    ["time out", 100, "rolled-back"],
    ["succeed", 0, "running"],
  ]) {
    it(`waits for requests that hang at the canary and later ${outcome}`, async () => {
      await using test = await open();
      const { world, own, next } = test;
      const report = async (inFlight, load?) => {
        const [live, canary] = own.samples(load);
        await own.report([live, { ...canary, inFlight }]);
        await world.advance("10s");
      };
      for (let round = 0; round < 4; round++) await report(25);
      assert.match(
        (await own.view(next)).summary,
        /^Not enough data\. The canary has not responded to 100 of 2100/,
      );
      await report(-100, { errors: { fra: errors } });
      assert.deepEqual(
        [(await own.view(next)).state, own.split?.percent.fra],
        [state, errors === 0 ? 50 : undefined],
      );
    });
  }

  it("counts a late sample for its own step, where it can still cause a rollback", async () => {
    await using test = await open();
    const { own, next } = test;
    const [late, bad] = [own.samples(), own.samples({ errors: { fra: 300 } })];
    await own.serve(3);
    await own.report(late);
    const counted = async () =>
      (await own.view(next)).steps.map(({ evidence }) => evidence[0]?.canary.requests);
    assert.deepEqual(await counted(), [2_000, undefined]);
    await own.report(bad);
    assert.equal((await own.view(next)).state, "rolled-back");
  });

  it("waits and says why if there is not enough data, and continues when there is", async () => {
    await using test = await open();
    const { world, own, next } = test;
    await world.advance("1h");
    assert.equal((await own.view(next)).state, "waiting");
    assert.match((await own.view(next)).summary, /No requests have been measured/);
    await own.serve(5, { requests: 2 });
    assert.match((await own.view(next)).summary, /^Not enough data\. The canary has received 10 of the 100/);
    assert.deepEqual(own.split?.percent, { fra: 5 });
    await own.serve(1);
    assert.deepEqual(own.split?.percent, { fra: 50 });
  });

  it("names the region without traffic if all requests go to another region", async () => {
    await using test = await open({ regions: ["fra", "iad"] });
    const { world, own, next } = test;
    const [live] = own.samples();
    await own.report([{ ...live, canary: { ...live.canary, region: "iad" } }]);
    await world.advance("1m");
    assert.match((await own.view(next)).summary, /measured in fra\. All requests went to iad/);
  });

  it("does not count time in which the canary received no requests, or in which Slipway was down", async () => {
    await using test = await open();
    const { world, own, next, live } = test;
    await own.serve(2);
    for (let round = 0; round < 5; round++) {
      await own.report(own.samples().filter(({ canary }) => canary.deployment === live));
      await world.advance("10s");
    }
    const first = async () => (await own.view(next)).steps[0];
    assert.deepEqual([(await first()).measuredMs, (await first()).evidence[0].verdict], [10_000, "healthy"]);
    assert.match((await own.view(next)).summary, /has not received requests recently/);
    await own.crash();
    await own.serve(1);
    assert.deepEqual([(await first()).measuredMs, own.split?.percent], [10_000, { fra: 5 }]);
    await world.advance("5m");
    await own.serve(1);
    assert.deepEqual([(await first()).measuredMs, own.split?.percent], [20_000, { fra: 50 }]);
  });

  it("is skipped with a reason if there is nothing to compare, or on request", async () => {
    await using world = await World.open();
    const own = new CanaryWorld(world);
    const skipped = async (reason, wanted) => {
      const id = await world.deploy(wanted);
      const { isLive, canary } = await world.views.deployment(id);
      assert.deepEqual([isLive, canary.state], [true, "skipped"]);
      assert.match(canary.summary, reason);
    };
    world.machine.builder.settings = { canary: { steps: [{ percent: 5, durationMs: 1_000 }], limits: {} } };
    await skipped(/no version is live/);
    await skipped(/ada requested it/, { skipCanary: true });
    await skipped(/preview/, { environment: "next" });
    await skipped(/preview/, { environment: "next" });
    await world.environments.stop((await world.production()).id, "ada");
    await skipped(/not running/);
    assert.equal(own.split, undefined);
  });

  it("fails before the release command if the versions cannot run concurrently or share no region", async () => {
    await using world = await World.open();
    const own = new CanaryWorld(world);
    const { builder, regions } = world.machine;
    const live = await own.deployFirst();
    builder.release = "migrate";
    const rejected = async (reason) => {
      const { failure } = await world.views.deployment(await world.deploy());
      assert.equal(failure.code, "canary_unavailable");
      assert.match(failure.message, reason);
      assert.deepEqual([own.live, regions.flatMap(({ releases }) => releases)], [live, []]);
    };
    regions[0].keeping.add(live);
    await rejected(/persistent files/);
    builder.settings = { ...builder.settings, keepsFiles: false, regions: ["iad"] };
    await rejected(/none of the regions/);
    builder.settings = { ...builder.settings, regions: ["iad", "fra"] };
    const { steps } = await own.view(await world.deploy());
    assert.deepEqual(
      steps.map(({ region }) => region),
      ["fra", "fra"],
    );
  });

  it("is not skipped because a command is running on the live version", async () => {
    await using world = await World.open();
    const own = new CanaryWorld(world);
    const command = await world.machine.regions[0].startCommand(await own.deployFirst());
    const next = await world.deploy();
    assert.equal(own.split?.deployment, next);
    command.stop();
  });
});

describe("a canary with unhealthy instances", () => {
  /** Overrides what the region reports about the canary's instances. */
  function report({ fra, next }, state) {
    const list = Object.getPrototypeOf(fra).list.bind(fra);
    fra.list = () => list().map((each) => (each.deployment === next ? { ...each, ...state } : each));
  }

  it("passes no step and cannot be promoted until it has recovered", async () => {
    await using test = await open();
    const { world, own, next } = test;
    report(test, { status: "restarting" });
    await own.serve(4);
    assert.deepEqual([(await own.view(next)).state, own.split?.percent], ["waiting", { fra: 5 }]);
    await assert.rejects(own.canaries.act("promote", next, ADA), /no healthy instance in fra/);
    const now = world.machine.clock.now();
    report(test, { startedAt: now, lastExit: { at: now, reason: "exit code 1", lastLines: [] } });
    await world.advance("5s");
    assert.match((await own.view(next)).summary, /recently failed in fra.*5%/);
    await world.advance("10s");
    assert.deepEqual(own.split?.percent, { fra: 50 });
  });

  it("is rolled back without traffic if it cannot start, even while paused", async () => {
    await using test = await open();
    const { world, own, next, live } = test;
    report(test, { status: "restarting", trouble: { kind: "start", reason: "exit code 1" } });
    await own.canaries.act("pause", next, ADA);
    await world.advance("1s");
    const { failure } = await world.views.deployment(next);
    assert.deepEqual([failure?.code, own.live, own.split], ["canary_failed", live, undefined]);
    assert.match(failure.message, /keep failing in fra: exit code 1/);
  });

  it("does not go live if it fails after its last step", async () => {
    await using test = await open();
    const { world, own, next, live, fra } = test;
    const { database } = world.machine;
    const change = database.change.bind(database);
    database.change = async (work) => {
      const result = await change(work);
      if ((await readCanary(database.read, next)).state === "passed") {
        report(test, { status: "restarting" });
        fra.broken.set(next, "exit code 1");
      }
      return result;
    };
    await own.serve(7);
    assert.deepEqual([await world.statusOf(next), own.live, own.split], ["failed", live, undefined]);
  });

  for (const isPromoted of [false, true])
    it(`does not go live after ${isPromoted ? "a promotion" : "its last step"} if it runs but fails requests`, async () => {
      await using test = await open();
      const { world, own, next, live } = test;
      world.machine.edge.brokenDeployments.add(next);
      if (isPromoted) void own.canaries.act("promote", next, ADA).catch(() => {});
      else await own.serve(7);
      await world.advance("20s");
      const { status, failure } = await world.views.deployment(next);
      assert.deepEqual(
        [status, failure?.code, own.live, own.split],
        ["failed", "smoke_failed", live, undefined],
      );
      assert.match(failure.message, /returned 500 for GET \//);
    });

  for (const region of ["fra", "iad"])
    for (const [ready, status] of [
      ["all", "failed"],
      ["all but one", "ready"],
    ])
      it(`is ${status} after a promotion if it fails requests only in ${region}, with "ready": "${ready}"`, async () => {
        await using test = await open({ regions: ["fra", "iad"], ready });
        const { world, own, next } = test;
        world.machine.edge.brokenDeployments.add(`${next} ${region}`);
        const promotion = own.canaries.act("promote", next, ADA).catch((error) => error);
        await world.advance("20s");
        assert.equal(await world.statusOf(next), status);
        if (status === "failed")
          assert.match((await promotion).message, new RegExp(`returned 500 for GET / in ${region}`));
      });

  for (const [name, problem, cause] of [
    ["the error of its last request", undefined, "connection refused"],
    ["why its region is unreachable", "no edge replica responds", "no edge replica responds"],
  ])
    it(`reports ${name}`, async () => {
      await using test = await open();
      const { world, own, next, fra } = test;
      world.machine.edge.visit = () => Promise.reject(new Error("connection refused"));
      fra.edge = { status: () => ({ problem }), publish: () => undefined };
      const promotion = own.canaries.act("promote", next, ADA).catch((error) => error);
      await world.advance("20s");
      assert.match((await promotion).message, new RegExp(`in fra got no response \\(${cause}\\)`));
    });

  it("goes live if its last request succeeds on a retry", async () => {
    await using test = await open();
    const { world, own, next, live } = test;
    world.machine.edge.brokenDeployments.add(next);
    const promotion = own.canaries.act("promote", next, ADA);
    await world.advance("3s");
    assert.equal(own.live, live);
    world.machine.edge.brokenDeployments.delete(next);
    await world.advance("3s");
    assert.deepEqual([(await promotion).outcome, own.live], ["changed", next]);
  });

  it("goes live ten seconds after a single restart between its last step and the switch", async () => {
    await using test = await open();
    const { world, own, next, live } = test;
    const { database, clock } = world.machine;
    const change = database.change.bind(database);
    const at = clock.now();
    database.change = async (work) => {
      const result = await change(work);
      if ((await readCanary(database.read, next)).state === "promoted")
        report(test, { startedAt: at, lastExit: { at, reason: "exit code 1", lastLines: [] } });
      return result;
    };
    const promotion = own.canaries.act("promote", next, ADA).catch((error) => error);
    await world.advance("5s");
    assert.deepEqual([await world.statusOf(next), own.live], ["verifying", live]);
    await world.advance("10s");
    assert.deepEqual([(await promotion).outcome, own.live], ["changed", next]);
  });
});

describe("a user's action on a rollout", () => {
  it("pauses and resumes, and an unhealthy canary is rolled back even while paused", async () => {
    await using test = await open();
    const { own, next } = test;
    assert.equal((await own.canaries.act("pause", next, ADA)).outcome, "changed");
    assert.equal((await own.canaries.act("pause", next, ADA)).outcome, "unchanged");
    await own.serve(5);
    assert.deepEqual([(await own.view(next)).state, own.split?.percent], ["paused", { fra: 5 }]);
    await own.canaries.act("resume", next, ADA);
    await test.world.advance("1s");
    assert.deepEqual(own.split?.percent, { fra: 50 });
    await own.canaries.act("pause", next, ADA);
    await own.serve(1, BAD);
    await assert.rejects(own.canaries.act("promote", next, ADA), /not running.*rolled back/);
    assert.equal(await test.world.statusOf(next), "failed");
  });

  it("promotes, and reports success only once the deployment is live", async () => {
    await using test = await open();
    const { world, own, next, live } = test;
    await assert.rejects(world.environments.promote(next, ADA), /slipway canary promote/);
    await assert.rejects(own.canaries.act("promote", live, ADA), /has no canary rollout/);
    const { canary } = await own.canaries.act("promote", next, ADA);
    assert.deepEqual([canary.state, own.live, own.split], ["promoted", next, undefined]);
    await assert.rejects(own.canaries.act("abort", next, ADA), /not running/);
    await world.environments.rollBack((await world.production()).id, ADA);
    await assert.rejects(own.canaries.act("promote", next, ADA), /is not live/);
  });

  for (const action of ["abort", "cancel"]) {
    it(`immediately removes the canary's traffic on ${action}, and drains the canary`, async () => {
      await using test = await open();
      const { world, own, next, live, fra } = test;
      const request = Promise.withResolvers<void>();
      world.machine.edge.requests.set(next, request.promise);
      await (action === "abort"
        ? own.canaries.act("abort", next, ADA)
        : world.deployments.cancel(next, "ada"));
      assert.equal(own.split, undefined);
      await world.advance("10s");
      assert.deepEqual(fra.running, [live, next]);
      if (action === "abort") request.resolve();
      else await world.deployments.cancel(next, "ada");
      await world.advance("1s");
      assert.deepEqual([await world.statusOf(next), (await own.view(next)).state], ["cancelled", "aborted"]);
      assert.deepEqual([own.live, fra.running], [live, [live]]);
    });
  }
});

describe("a rollout and other requests", () => {
  it("is held by a rollback, which is never a canary", async () => {
    await using test = await open();
    const { world, own, live, fra } = test;
    await own.serve(6);
    const third = await world.deploy();
    await world.environments.rollBack((await world.production()).id, ADA);
    assert.deepEqual([own.live, own.split], [live, undefined]);
    await world.advance("10s");
    assert.deepEqual(
      [await world.statusOf(third), (await own.view(third)).state],
      ["stopped", "interrupted"],
    );
    assert.deepEqual(fra.running, [live]);
    await world.environments.rollBack((await world.production()).id, { ...ADA, to: test.next });
    await world.environments.promote(third, ADA);
    assert.deepEqual([own.live, own.split], [third, undefined]);
  });

  it("does not block a stop or a deletion", async () => {
    for (const action of ["stop", "delete"]) {
      await using test = await open();
      const { world, own, next, fra } = test;
      if (action === "stop") await world.environments.stop((await world.production()).id, "ada");
      else await world.deletions.delete("shop", "ada");
      await world.advance("10s");
      assert.deepEqual(
        [own.split, fra.running, (await own.view(next)).state],
        [undefined, [], "interrupted"],
      );
      assert.equal(await world.statusOf(next), action === "stop" ? "stopped" : "cancelled");
    }
  });

  it("yields to a newer canary, and starts again from its first step if that one is rolled back", async () => {
    await using test = await open();
    const { world, own, next, live, fra } = test;
    await own.serve(3);
    await own.canaries.act("pause", next, ADA);
    const stale = own.samples(BAD);
    const newer = await world.deploy();
    assert.deepEqual([own.split?.deployment, fra.running], [newer, [live, newer]]);
    await assert.rejects(own.canaries.act("promote", next, ADA), /not running/);
    await own.serve(1, BAD);
    await own.report(stale);
    assert.deepEqual([own.split?.deployment, own.split?.percent], [next, { fra: 5 }]);
    assert.equal((await own.view(next)).state, "paused");
  });

  it("can be aborted after it has yielded, and then does not return", async () => {
    await using test = await open();
    const { world, own, next, live, fra } = test;
    const newer = await world.deploy();
    await own.canaries.act("abort", next, ADA);
    await world.advance("1s");
    assert.deepEqual([await world.statusOf(next), own.split?.deployment], ["cancelled", newer]);
    await own.canaries.act("abort", newer, ADA);
    await world.advance("10s");
    assert.deepEqual([own.split, fra.running], [undefined, [live]]);
  });

  for (const moment of ["before it is queued", "while it is queued"]) {
    it(`is drained if a stop arrives after the last step, ${moment}`, async () => {
      await using test = await open();
      const { world, own, next, fra } = test;
      const { database, edge } = world.machine;
      const request = Promise.withResolvers<void>();
      edge.requests.set(next, request.promise);
      await own.serve(5);
      const { id } = await world.production();
      // Accept the stop before the workflow learns the result of the chosen transaction.
      const change = database.change.bind(database);
      let stop;
      database.change = async (work) => {
        const result = await change(work);
        const isDue =
          moment === "while it is queued"
            ? (await findRequest(database.read, next))?.isQueued === 1
            : (await readCanary(database.read, next)).state === "passed";
        if (!isDue || stop !== undefined) return result;
        database.change = change;
        stop = world.environments.stop(id, "ada");
        await change(() => Promise.resolve());
        return result;
      };
      await own.serve(1);
      await stop;
      await world.advance("1s");
      assert.deepEqual([own.split, fra.running], [undefined, [next]]);
      request.resolve();
      await world.advance("1s");
      assert.deepEqual([await world.statusOf(next), fra.running], ["stopped", []]);
    });
  }

  it("is superseded by an urgent deployment", async () => {
    await using test = await open();
    const { world, own, next, fra } = test;
    const urgent = await world.deploy({ skipCanary: true });
    assert.deepEqual([own.live, own.split, fra.running], [urgent, undefined, [urgent]]);
    assert.equal(await world.statusOf(next), "superseded");
  });

  it("does not block an earlier rollback, and is then compared with the version of that rollback", async () => {
    await using test = await open();
    const { world, own, live, fra } = test;
    await own.serve(6);
    fra.slow.add(live);
    const rollback = world.environments.rollBack((await world.production()).id, ADA);
    await world.advance("1s");
    const third = await world.deploy();
    await own.serve(3);
    fra.slow.clear();
    fra.changed();
    await world.advance("10s");
    assert.equal(own.live, live);
    assert.equal((await rollback).outcome, "switch");
    assert.deepEqual([(await own.view(third)).baseline, own.split?.percent], [live, { fra: 5 }]);
  });
});
