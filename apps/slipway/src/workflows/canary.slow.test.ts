import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { readCanary } from "../database/canaries.ts";
import { replaceDbRows } from "../database/copy-rows.ts";
import { moveDeployStatus } from "../database/status-transition.ts";
import { CanaryHarness, openRollout } from "../testing/canary-harness.ts";
import { TestSlipway } from "../testing/test-slipway.ts";

const ADA = { actor: "ada" };
const BAD = { errors: { fra: 50 } };

describe("a canary rollout", () => {
  it("goes through its steps region by region, and starts workers only when it is live", async () => {
    await using world = await TestSlipway.open();
    const own = new CanaryHarness(world);
    const [fra] = world.deps.regions;
    world.deps.builder.settings = { regions: ["iad", "fra"] };
    const live = await own.deployFirst();
    world.deps.builder.workers = [{ name: "mail", start: "node mail.js", count: 1 }];
    world.deps.builder.release = "migrate";
    const next = await world.deploy();
    const iad = world.deps.regions[1];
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
    await using test = await openRollout();
    const { world, own, live, next, fra } = test;
    const request = Promise.withResolvers<void>();
    world.deps.edge.requests.set(next, request.promise);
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
    await using copy = await TestSlipway.open();
    await replaceDbRows(world.deps.database.read, copy.deps.database.read);
    assert.equal((await copy.views.deployment(next)).canary.steps[0].evidence[0].canary.serverErrors, 50);
  });

  it("rolls back tripled latency during the first step", async () => {
    await using test = await openRollout();
    const { world, own, live, next } = test;
    await own.serve(3, { slowdown: 3 });
    const { status, failure, canary } = await world.views.deployment(next);
    assert.deepEqual([status, failure.code, own.live], ["failed", "canary_failed", live]);
    assert.match(failure.message, /took more than/);
    assert.deepEqual(
      canary.steps.slice(0, 2).map((step) => step.status),
      ["ended", "pending"],
    );
  });

  it("keeps comparing a region that has completed its steps", async () => {
    await using test = await openRollout({ regions: ["fra", "iad"] });
    await test.own.serve(6);
    assert.deepEqual(test.own.split?.percent, { fra: 50, iad: 5 });
    await test.own.serve(1, BAD);
    assert.match((await test.own.view(test.next)).summary, /unhealthy in fra at 50%/);
  });

  it("rolls back for a completed region while the current region has no traffic", async () => {
    await using test = await openRollout({ regions: ["fra", "iad"] });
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
    await using test = await openRollout();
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
      await using test = await openRollout();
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
    await using test = await openRollout();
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
    await using test = await openRollout();
    const { world, own, next } = test;
    await world.advance("50m");
    assert.equal((await own.view(next)).state, "waiting");
    assert.match((await own.view(next)).summary, /No requests have been measured/);
    await own.serve(5, { requests: 2 });
    assert.match((await own.view(next)).summary, /^Not enough data\. The canary has received 10 of the 100/);
    assert.deepEqual(own.split?.percent, { fra: 5 });
    await own.serve(1);
    assert.deepEqual(own.split?.percent, { fra: 50 });
  });

  it("names the region without traffic if all requests go to another region", async () => {
    await using test = await openRollout({ regions: ["fra", "iad"] });
    const { world, own, next } = test;
    const [live] = own.samples();
    await own.report([{ ...live, canary: { ...live.canary, region: "iad" } }]);
    await world.advance("1m");
    assert.match((await own.view(next)).summary, /measured in fra\. All requests went to iad/);
  });

  it("does not count time in which the canary received no requests, or in which Slipway was down", async () => {
    await using test = await openRollout();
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
    await using world = await TestSlipway.open();
    const own = new CanaryHarness(world);
    const skipped = async (reason, requested) => {
      const id = await world.deploy(requested);
      const { isLive, canary } = await world.views.deployment(id);
      assert.deepEqual([isLive, canary.state], [true, "skipped"]);
      assert.match(canary.summary, reason);
    };
    world.deps.builder.settings = { canary: { steps: [{ percent: 5, durationMs: 1_000 }], limits: {} } };
    await skipped(/no version is live/);
    await skipped(/ada requested it/, { skipCanary: true });
    await skipped(/preview/, { environment: "next" });
    await skipped(/preview/, { environment: "next" });
    await world.environments.stop((await world.production()).id, "ada");
    await skipped(/not running/);
    assert.equal(own.split, undefined);
  });

  it("fails before the release command if the versions cannot run concurrently or share no region", async () => {
    await using world = await TestSlipway.open();
    const own = new CanaryHarness(world);
    const { builder, regions } = world.deps;
    const live = await own.deployFirst();
    builder.release = "migrate";
    const rejected = async (reason) => {
      const { failure } = await world.views.deployment(await world.deploy());
      assert.equal(failure.code, "canary_unavailable");
      assert.match(failure.message, reason);
      assert.deepEqual([own.live, regions.flatMap(({ releases }) => releases)], [live, []]);
    };
    regions[0].withFiles.add(live);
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
    await using world = await TestSlipway.open();
    const own = new CanaryHarness(world);
    const command = await world.deps.regions[0].startCommand(await own.deployFirst());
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
    await using test = await openRollout();
    const { world, own, next } = test;
    report(test, { status: "restarting" });
    await own.serve(4);
    assert.deepEqual([(await own.view(next)).state, own.split?.percent], ["waiting", { fra: 5 }]);
    await assert.rejects(own.canaries.act("promote", next, ADA), /no healthy instance in fra/);
    const now = world.deps.clock.now();
    report(test, { startedAt: now, lastExit: { at: now, reason: "exit code 1", lastLines: [] } });
    await world.advance("5s");
    assert.match((await own.view(next)).summary, /recently failed in fra.*5%/);
    await world.advance("10s");
    assert.deepEqual(own.split?.percent, { fra: 50 });
  });

  it("is rolled back without traffic if it cannot start, even while paused", async () => {
    await using test = await openRollout();
    const { world, own, next, live } = test;
    report(test, { status: "restarting", trouble: { kind: "start", reason: "exit code 1" } });
    await own.canaries.act("pause", next, ADA);
    await world.advance("1s");
    const { failure } = await world.views.deployment(next);
    assert.deepEqual([failure?.code, own.live, own.split], ["canary_failed", live, undefined]);
    assert.match(failure.message, /keep failing in fra: exit code 1/);
  });

  it("does not go live if it fails after its last step", async () => {
    await using test = await openRollout();
    const { world, own, next, live, fra } = test;
    const { database } = world.deps;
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
      await using test = await openRollout();
      const { world, own, next, live } = test;
      world.deps.edge.brokenDeployments.add(next);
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
        await using test = await openRollout({ regions: ["fra", "iad"], ready });
        const { world, own, next } = test;
        world.deps.edge.brokenDeployments.add(`${next} ${region}`);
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
      await using test = await openRollout();
      const { world, own, next, fra } = test;
      world.deps.edge.visit = () => Promise.reject(new Error("connection refused"));
      fra.edge = { status: () => ({ problem }), publish: () => undefined };
      const promotion = own.canaries.act("promote", next, ADA).catch((error) => error);
      await world.advance("20s");
      assert.match((await promotion).message, new RegExp(`in fra got no response \\(${cause}\\)`));
    });

  it("goes live if its last request succeeds on a retry", async () => {
    await using test = await openRollout();
    const { world, own, next, live } = test;
    world.deps.edge.brokenDeployments.add(next);
    const promotion = own.canaries.act("promote", next, ADA);
    await world.advance("3s");
    assert.equal(own.live, live);
    world.deps.edge.brokenDeployments.delete(next);
    await world.advance("3s");
    assert.deepEqual([(await promotion).outcome, own.live], ["changed", next]);
  });

  it("goes live ten seconds after a single restart between its last step and the switch", async () => {
    await using test = await openRollout();
    const { world, own, next, live } = test;
    const { database, clock } = world.deps;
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

describe("a canary for a live version that is down", () => {
  const DOWN = { status: "restarting", trouble: { kind: "start", reason: "exit code 1" } };
  function report(fra, deployment, state) {
    const list = Object.getPrototypeOf(fra).list.bind(fra);
    fra.list = () => list().map((each) => (each.deployment === deployment ? { ...each, ...state } : each));
  }

  it("is skipped, unless the live version is only restarting", async () => {
    await using test = await openRollout();
    const { world, own, next, live, fra } = test;
    await own.canaries.act("abort", next, ADA);
    report(fra, live, { status: "restarting" });
    const tested = await world.deploy();
    assert.equal(own.split?.deployment, tested);
    await own.canaries.act("abort", tested, ADA);
    report(fra, live, DOWN);
    const fix = await world.deploy();
    assert.deepEqual([own.live, (await own.view(fix)).state], [fix, "skipped"]);
  });

  for (const moment of ["before", "during"])
    it(`goes live if a restart of the stopped live version fails ${moment} the rollout`, async () => {
      await using test = await openRollout();
      const { world, own, next, live, fra } = test;
      const { database, desired } = world.deps;
      await own.canaries.act("abort", next, ADA);
      await database.change((change) =>
        moveDeployStatus(change, { deployment: live, from: ["ready"], to: "stopped", at: 0 }),
      );
      await desired.apply();
      const restart = async () => {
        await world.environments.wakeForRequest(live);
        await world.advance("1s");
      };
      if (moment === "before") {
        fra.broken.set(live, "no database");
        await restart();
        fra.broken.clear();
      }
      fra.slow.add(live);
      await restart();
      const fix = await world.deploy();
      if (moment === "during") {
        assert.equal(own.split?.deployment, fix);
        fra.broken.set(live, "no database");
        fra.changed();
      }
      await world.advance("1s");
      assert.equal(own.live, fix);
    });

  it("skips its remaining steps if the live version fails during the rollout, unless it is paused", async () => {
    await using test = await openRollout();
    const { world, own, next, live, fra } = test;
    await own.canaries.act("pause", next, ADA);
    report(fra, live, DOWN);
    await own.serve(1);
    assert.equal(own.live, live);
    await own.canaries.act("resume", next, ADA);
    await world.advance("1s");
    assert.equal(own.live, next);
    assert.match((await own.view(next)).summary, /live version is down/);
  });
});

describe("a user's action on a rollout", () => {
  it("pauses and resumes, and an unhealthy canary is rolled back even while paused", async () => {
    await using test = await openRollout();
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
    await using test = await openRollout();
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
      await using test = await openRollout();
      const { world, own, next, live, fra } = test;
      const request = Promise.withResolvers<void>();
      world.deps.edge.requests.set(next, request.promise);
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
