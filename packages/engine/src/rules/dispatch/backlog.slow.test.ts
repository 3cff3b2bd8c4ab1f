import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { RuleLimits } from "@holdfast/protocol";
import * as fc from "fast-check";

import { defaultApplySettings, type ApplySettings } from "../../settings.ts";
import type { HistoryTheme } from "../../testing/history-theme.ts";
import { service } from "../../testing/manifest-builders.ts";
import { playHistory } from "../../testing/random-history.ts";
import { ratesHistory } from "../../testing/rates-history.ts";
import { World, type WorldWatcher, type InvokeOptions } from "../../testing/test-world.ts";
import { DEPLOYMENT_BUSY_CODE, DEPLOYMENT_UNAVAILABLE } from "../deployments/circuit-breaker.ts";
import { findPauseRules } from "../limits/limit-buckets.ts";
import { countCapacityWaiters } from "./backlog.ts";

const MAIL = [service("mail", ["send"])];
/** Four invocations can be running. */
const SMALL = { attemptsMax: 2, sliceSize: 2 };

function runningIn(tables: World["tables"]): string[] {
  return [...tables.invocations.all()].flatMap(([id, { status }]) => (status === "running" ? id : []));
}

class Site extends World {
  constructor(settings: Partial<ApplySettings> = {}) {
    super({ settings: { sliceSize: 4, rejectionsMax: 1, ...settings } });
    this.register(MAIL, { id: "mail-1" });
    this.register([service("shop", ["buy"])], { id: "shop-1" });
  }

  send(count: number, address = "mail/send", options: InvokeOptions = {}): string[] {
    return Array.from({ length: count }, () => this.invoke(address, options));
  }

  running(): string[] {
    return runningIn(this.tables);
  }

  status(id = ""): string | undefined {
    return this.tables.invocations.get(id)?.status;
  }

  finish(ids = this.running()): string[] {
    for (const id of ids) this.attempt(id).return("done");
    this.advance(0);
    return ids;
  }

  /** Rejects every attempt for a period, and returns the number of attempts. */
  outage(ms: number): number {
    let attempts = 0;
    for (let left = ms; left > 0; left -= 100) {
      this.advance(100);
      for (const id of this.running()) attempts += Number(this.lose(id, { code: DEPLOYMENT_UNAVAILABLE }).ok);
    }
    return attempts;
  }

  rule(pattern: string, limits: Partial<RuleLimits>): void {
    const rule = { concurrency: undefined, description: "", disabled: false, ...limits };
    this.must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1 }] });
    this.advance(0);
  }
}

function unreachable(settings: Partial<ApplySettings> = {}): Site {
  const site = new Site(settings);
  site.send(1);
  site.outage(5_000);
  return site;
}

describe("a server at attemptsMax", () => {
  it("keeps waiting calls out of memory, and starts them in order after a restart", () => {
    const site = new Site(SMALL);
    const ids = site.send(20);
    site.checkpoint();
    assert.deepEqual(
      ids.filter((id) => site.tables.invocations.peek(id)),
      ids.slice(0, 4),
    );
    assert.deepEqual([site.nextDue(), countCapacityWaiters(site.tables)], [undefined, 16]);
    site.restart();
    for (const [index, id] of ids.entries()) {
      assert.deepEqual(new Set(site.running()), new Set(ids.slice(index, index + 4)));
      site.finish([id]);
    }
  });

  it("does not queue other handlers and resumed invocations behind a handler's new calls", () => {
    const site = new Site(SMALL);
    const sleeper = site.attempt(site.invoke("mail/send"));
    sleeper.suspend([sleeper.sleep(10)]);
    site.send(30);
    const [other] = site.send(1, "shop/buy");
    site.advance(10);
    assert.deepEqual([site.status(sleeper.id), site.status(other)], ["ready", "ready"]);
    site.finish();
    assert.deepEqual([site.status(sleeper.id), site.status(other)], ["running", "running"]);
  });

  it("does not queue a tenant behind another tenant's backlog", () => {
    const site = new Site(SMALL);
    site.send(30, "mail/send", { scope: "acme" });
    const other = site.invoke("mail/send", { scope: "globex" });
    site.finish();
    assert.equal(site.status(other), "running");
  });

  for (const expireAfterMs of [0, 1_000]) {
    it(`does not expire a call that its limits have admitted (expireAfter: ${expireAfterMs})`, () => {
      const site = new Site(SMALL);
      site.rule("handler:mail/*", { concurrency: 5, queueing: { expireAfterMs } });
      const [admitted, excess] = site.send(6).slice(4);
      site.advance(1_000);
      assert.deepEqual([site.status(admitted), site.status(excess)], ["ready", "completed"]);
      site.finish();
      assert.deepEqual(site.running(), [admitted]);
    });
  }

  it("does not accumulate starts beyond the burst of a rate limit", () => {
    const site = new Site(SMALL);
    site.rule("handler:mail/*", { rate: { limit: 1, periodMs: 1_000, burst: 1 } });
    site.send(4, "shop/buy");
    site.send(5);
    site.advance(60_000);
    site.finish();
    for (let second = 0; second < 5; second++) {
      assert.deepEqual([site.finish().length, site.running()], [1, []]);
      site.advance(1_000);
    }
  });

  for (const concurrency of [0, 1]) {
    it(`applies a concurrency limit of ${concurrency} that was set while calls were waiting`, () => {
      const site = new Site(SMALL);
      site.send(4, "shop/buy");
      site.send(8, "mail/send", { scope: "acme" });
      site.rule("acme", { concurrency });
      site.finish();
      assert.equal(site.running().length, concurrency);
    });
  }

  it("skips cancelled calls", () => {
    const site = new Site(SMALL);
    const ids = site.send(120);
    for (const id of ids.slice(4, -1).reverse()) site.must({ kind: "cancel", id });
    site.finish();
    assert.deepEqual(site.running(), ids.slice(-1));
  });

  it("moves the excess running invocations of an earlier edition to the backlog", () => {
    const site = new Site({ ...SMALL, edition: 6 });
    const ids = site.send(10);
    assert.equal(site.running().length, 10);
    site.must({
      kind: "engine-started",
      epoch: 2,
      settings: { ...defaultApplySettings, ...SMALL },
      running: 10,
    });
    for (const id of ids) {
      const loss = { code: "engine-restarted", message: "", counted: false, pause: false, retryDelayMs: 0 };
      site.must({ kind: "attempt-lost", id, attempt: 1, ...loss });
    }
    site.restart();
    assert.deepEqual([site.finish().length, site.finish().length, site.finish().length], [4, 4, 2]);
  });
});

describe("an unreachable deployment", () => {
  it("gets one probe every two seconds, whatever the size of its backlog", () => {
    const site = unreachable();
    assert.equal(site.outage(20_000), 10);
    const ids = site.send(50);
    site.checkpoint();
    site.restart();
    assert.equal(site.outage(20_000), 10);
    assert.ok(ids.every((id) => site.status(id) === "backing-off" && site.attempt(id).number === 0));
    assert.equal(countCapacityWaiters(site.tables), 0);
    assert.equal(site.status(site.invoke("shop/buy")), "running");
  });

  it("gets its backlog at an increasing pace when it responds", () => {
    const site = unreachable();
    site.send(20);
    site.advance((site.nextDue() ?? 0) - site.now);
    for (const id of site.running()) site.attempt(id).run("slow");
    const counts = Array.from({ length: 7 }, () => {
      site.advance(100);
      return site.running().length;
    });
    assert.deepEqual(counts, [4, 8, 12, 16, 20, 21, 21]);
    assert.deepEqual([site.tables.backlog.breakers, site.nextDue()], [[], undefined]);
  });

  it("recovers if the probe is killed and no handler sends a message", () => {
    const site = unreachable();
    site.send(10);
    site.advance(2_000);
    for (const id of site.running()) site.must({ kind: "kill", id });
    site.advance(10_000);
    assert.equal(site.running().length, 10);
  });

  it("is probed although the calls at the front of its backlog are paused", () => {
    const site = new Site();
    const paused = { scope: "acme", limitKey: "paused" };
    site.send(1, "mail/send", paused);
    site.outage(5_000);
    site.send(30, "mail/send", paused);
    const other = site.invoke("mail/send", { scope: "acme", limitKey: "other" });
    site.rule("acme/paused", { concurrency: 0 });
    site.advance(4_000);
    assert.deepEqual(site.running(), [other]);
  });

  it("keeps the order of a limit queue that had partly moved to its backlog", () => {
    const site = new Site();
    site.rule("handler:mail/*", { concurrency: 1 });
    const [first = "", ...queued] = Array.from({ length: 30 }, () => {
      site.now += 1;
      return site.invoke("mail/send");
    });
    site.lose(first, { code: DEPLOYMENT_UNAVAILABLE });
    for (let slice = 0; slice < 5; slice++) site.fireDue();
    site.must({ kind: "resume", id: first, deployment: undefined });
    site.now += 100;
    while (site.running().length === 0) site.fireDue();
    const started: string[] = [];
    for (let round = 0; round < 40; round++) {
      started.push(...site.finish());
      site.advance(100);
    }
    // One call gets the slot before the older calls have returned to the limit queue.
    const early = started.filter((id, at) => queued.indexOf(id) > at);
    assert.equal(started.length, 30);
    assert.ok(early.length <= 1, early.join());
  });

  it("does not expire the calls that move from a limit queue to its backlog", () => {
    const site = new Site();
    site.rule("handler:mail/*", { concurrency: 1, queueing: { expireAfterMs: 10_000 } });
    const ids = site.send(3);
    site.outage(20_000);
    assert.deepEqual(new Set(ids.map((id) => site.status(id))), new Set(["backing-off"]));
  });

  it("keeps a call that an operator resumes on it before the call is rerouted", () => {
    const site = unreachable();
    const id = site.invoke("mail/send");
    site.register(MAIL, { id: "mail-2" });
    site.must({ kind: "resume", id, deployment: "mail-1" });
    assert.deepEqual([site.status(id), site.tables.invocations.get(id)?.deployment], ["running", "mail-1"]);
  });

  it("does not keep the concurrency slots of a scope", () => {
    const site = unreachable();
    site.rule("acme", { concurrency: 1 });
    site.send(5, "mail/send", { scope: "acme" });
    assert.equal(site.status(site.invoke("shop/buy", { scope: "acme" })), "running");
  });

  it("loses the calls that have not started to a new deployment", () => {
    const site = unreachable();
    const probes = [...site.tables.invocations.all()].map(([id]) => id);
    const ids = [...probes, ...site.send(10)];
    site.register(MAIL, { id: "mail-2" });
    site.advance(0);
    assert.deepEqual(new Set(site.running()), new Set(ids));
    assert.deepEqual(
      ["mail-1", "mail-2"].map((id) => site.tables.deployments.get(id)?.live),
      [0, 11],
    );
  });

  it("can be removed, and its calls start when the handler is served again", () => {
    const site = unreachable();
    const ids = site.send(10);
    site.must({ kind: "remove-deployment", id: "mail-1", force: true });
    site.outage(5_000);
    site.register(MAIL, { id: "mail-2" });
    site.advance(0);
    assert.deepEqual(new Set(site.running()), new Set(ids));
  });

  it("lets an operator pause, retry and redirect a waiting call", () => {
    const site = unreachable();
    const [paused = "", retried = "", redirected = ""] = site.send(3);
    site.must({ kind: "pause", id: paused });
    site.must({ kind: "resume", id: retried, deployment: undefined });
    assert.deepEqual([site.status(paused), site.running()], ["paused", [retried]]);
    site.must({ kind: "resume", id: paused, deployment: undefined });
    assert.equal(site.status(paused), "backing-off");
    site.register(MAIL, { id: "mail-2" });
    site.must({ kind: "resume", id: redirected, deployment: "mail-2" });
    assert.equal(site.status(redirected), "running");
  });
});

describe("a deployment that rejects some attempts", () => {
  it("gets a new attempt for each one that ends while it is full", () => {
    const site = new Site();
    const ids = site.send(20);
    for (const id of ids.slice(3)) site.lose(id, { code: DEPLOYMENT_BUSY_CODE });
    assert.equal(site.tables.invocations.get(ids[3] ?? "")?.lastFailure?.code, DEPLOYMENT_UNAVAILABLE);
    assert.deepEqual(
      Array.from({ length: 7 }, () => site.finish().length),
      [3, 3, 3, 3, 3, 3, 2],
    );
  });

  it("drains its backlog although every second connection fails", () => {
    const site = unreachable();
    const ids = site.send(60);
    let attempts = 0;
    for (let ms = 0; ms < 8_000; ms += 20) {
      site.advance(20);
      for (const id of site.running())
        if (attempts++ % 2 === 0) site.lose(id, { code: DEPLOYMENT_UNAVAILABLE });
        else site.finish([id]);
    }
    assert.ok(ids.every((id) => site.status(id) === "completed"));
  });
});

const outages: HistoryTheme = {
  step(world, draws) {
    ratesHistory.step(world, draws);
    if (draws.below(6) !== 0) return;
    const code = draws.oneOf([DEPLOYMENT_UNAVAILABLE, DEPLOYMENT_BUSY_CODE]);
    for (const id of runningIn(world.tables)) world.lose(id, { code });
    world.advance(draws.oneOf([0, 0, 100, 2_000]));
  },
  end(world) {
    ratesHistory.end?.(world);
    for (let round = 0; world.tables.backlog.breakers.some(({ throttle }) => throttle); round++) {
      assert.ok(round < 1_000, "a breaker is never reset");
      for (const id of runningIn(world.tables)) world.apply({ kind: "kill", id });
      world.advance(2_000);
    }
  },
};

it("in random histories with outages, running invocations are bounded, pauses hold and no call is forgotten", async () => {
  const applied: WorldWatcher["applied"] = (_record, { effects }, tables) => {
    const { attemptsMax, sliceSize } = tables.settings;
    assert.equal(tables.backlog.running, runningIn(tables).length);
    assert.ok(tables.backlog.running <= attemptsMax + 2 * sliceSize);
    for (const effect of effects) {
      const row = effect.kind === "start-attempt" ? tables.invocations.get(effect.id) : undefined;
      if (row !== undefined) assert.deepEqual(findPauseRules(tables, row.target), []);
    }
  };
  const histories = fc.array(fc.nat(100_000), { minLength: 400, maxLength: 1_200, size: "max" });
  const small = fc.integer({ min: 1, max: 3 });
  await fc.assert(
    fc.property(
      histories,
      fc.record({ sliceSize: small, attemptsMax: small, rejectionsMax: small }),
      (numbers, settings) => playHistory(numbers, { settings, watcher: { applied } }, outages),
    ),
    { numRuns: Number(process.env["HOLDFAST_HISTORIES"] ?? 10), endOnFailure: true },
  );
});
