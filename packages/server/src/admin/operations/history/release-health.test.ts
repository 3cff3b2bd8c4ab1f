/** Tests release health and the choice of a rollback target, using outcomes that the state machine has counted. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { defaultApplySettings } from "@holdfast/engine";

import { service } from "../../../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../../../engine/src/testing/test-world.ts";
import { chooseRollbackTarget } from "../rollback/rollback-target.ts";
import { buildRollbackWarnings } from "../rollback/rollback-warnings.ts";
import { planServiceRollbacks } from "../rollback/service-rollbacks.ts";
import { serviceReleases } from "./release-health.ts";

const SHOP = service("shop", ["buy", "list"]);
const REJECTED = { code: 402, message: "card declined" };

/**
 * Runs one call of `buy` for each letter: s succeeds, t fails terminally, r keeps retrying, w waits. The letter l is a
 * successful call of `list`.
 */
function run(w: World, calls: string): void {
  for (const call of calls) {
    const attempt = w.attempt(w.invoke(call === "l" ? "shop/list" : "shop/buy"));
    if (call === "r") attempt.error("timeout");
    else if (call === "w") attempt.suspend([attempt.sleep(1_000_000)]);
    else attempt.return(call === "t" ? REJECTED : "ok");
  }
}

function historyOf(w: World, stored: readonly object[] = []) {
  const store = { countInvocations: () => stored } as never;
  return serviceReleases({ tables: w.tables, store }, "shop") ?? assert.fail();
}

function worldOf(releases: readonly string[]): World {
  const w = new World({ monitored: false });
  for (const calls of releases) {
    w.register([SHOP]);
    run(w, calls);
  }
  return w;
}

const x = (calls: string, times: number): string => calls.repeat(times);
const GOOD = x("s", 30);

const HEALTH: ReadonlyArray<readonly [what: string, releases: readonly string[], health: string]> = [
  ["no call", [GOOD, ""], "unproven"],
  ["one terminal error", [GOOD, "t"], "unproven"],
  ["one retrying call and nothing else", [GOOD, "r"], "failing"],
  ["only terminal errors, without a past", [x("t", 5)], "failing"],
  ["terminal errors at their usual rate", [x("sst", 20), x("tss", 20)], "healthy"],
  ["terminal errors at a usual rate of 90%", [`sss${x("ttttttttts", 9)}`, x("ttttttttts", 9)], "healthy"],
  ["far more terminal errors than usual", [x("sssssssst", 10), x("tts", 20)], "failing"],
  ["a higher rate that chance could explain", [x("sst", 20), x("tts", 5)], "unproven"],
  ["the same higher rate over more calls", [x("sst", 20), x("tts", 20)], "failing"],
  ["three stalls in 60 calls after none in 20", [x("s", 20), `rrr${x("s", 57)}`], "unproven"],
  ["seven errors in a row after a rate of a third", [x("sst", 20), `lll${x("t", 7)}`], "failing"],
  ["many calls, but an imprecise baseline", [x("st", 10), x("ttts", 50)], "unproven"],
  ["a higher rate after a release with one call", [GOOD, "s", x("ts", 10)], "failing"],
  ["mostly terminal errors after a first release with nine calls", [x("s", 9), x("tttts", 10)], "failing"],
  ["mostly terminal errors after a first release with one call", ["s", x("tttts", 10)], "unproven"],
  ["some terminal errors after a first release with one call", ["s", x("tss", 10)], "healthy"],
  ["a handler that has always rejected its calls", ["lllttt", "lllttt"], "healthy"],
  ["one retrying call beside a working handler", [GOOD, "lllr"], "healthy"],
  ["an inconclusive rise beside a working handler", [x("s", 20), `lll${x("rssss", 20)}`], "unproven"],
  ["a few poisoned calls", [GOOD, `r${x("s", 100)}rrs`], "healthy"],
  ["a fifth of the calls retrying", [x("s", 60), x("rssss", 12)], "failing"],
  ["one broken handler beside a busy one", [GOOD, `${x("l", 200)}rrr`], "failing"],
  ["an outage at its end", [GOOD, GOOD + x("r", 400)], "healthy"],
  ["an outage with terminal errors at its end", [GOOD, x("s", 12) + x("t", 50)], "healthy"],
  ["a partial outage after a long good run", [GOOD, x("s", 100) + x("rrs", 100)], "healthy"],
  ["a few lucky calls before it fails", [GOOD, `sss${x("r", 100)}`], "failing"],
  ["the rate of the previous release's outage", [GOOD + x("t", 100), x("tts", 20)], "failing"],
  ["workflows that only wait", [GOOD, x("w", 10)], "unproven"],
  ["waiting workflows and early rejections", [x("sst", 20), x("wwt", 20)], "unproven"],
];

for (const [what, releases, health] of HEALTH) {
  test(`a release with ${what} is ${health}`, () => {
    const { info } = historyOf(worldOf(releases)).current;
    assert.equal(info.health, health, info.healthReason);
  });
}

const choose = (w: World, to?: string, stored?: readonly object[]) => {
  const { target, skipped } = chooseRollbackTarget(w.tables, historyOf(w, stored), to);
  return [target, ...skipped].map(({ stored: { number } }) => number);
};

test("a rollback skips failing and unproven releases, and uses an unproven one only if none is healthy", () => {
  assert.deepEqual(choose(worldOf([GOOD, GOOD, "rrr", "", "rrr"])), [2, 4, 3]);
  assert.deepEqual(choose(worldOf(["", "", "rrr", "rrr"])), [2, 3]);
  assert.throws(() => choose(worldOf(["rrr", "rrr"])), { code: "no-healthy-release" });
  assert.throws(() => choose(worldOf([GOOD])), { code: "no-earlier-deployment" });
  assert.throws(() => choose(worldOf([GOOD, "r"]), "v9"), { code: "release-not-found" });
});

test("a release whose calls have only reached a wait is a target only if no release is healthy", () => {
  assert.deepEqual(choose(worldOf([GOOD, x("w", 10), "rrr"])), [1, 2]);
  assert.deepEqual(choose(worldOf([x("w", 10), x("w", 10), "rrr"])), [2]);
});

function planOf(w: World, to?: string, deploymentsUnreachable: readonly string[] = []) {
  const history = historyOf(w);
  const { target } = chooseRollbackTarget(w.tables, history, to);
  const row = w.tables.deployments.get(target.info.deployment) ?? assert.fail();
  const store = { countInvocations: () => [] };
  const engine = { tables: w.tables, store, health: () => ({ deploymentsUnreachable }) } as never;
  const legs = planServiceRollbacks(engine, history, target, row);
  return {
    sources: legs[0].sources.map(({ stored }) => stored.number),
    warnings: buildRollbackWarnings(engine, legs, row.manifest).join("\n"),
  };
}

test("the plan warns if the target's last calls stalled, or if the failing handler is unproven on it", () => {
  assert.equal(planOf(worldOf([`${GOOD}t`, "rrr"])).warnings, "");
  assert.match(
    planOf(worldOf([`${GOOD}rr`, "rrr"])).warnings,
    /^The last 2 calls of shop\/buy on release-1 failed/,
  );
  assert.equal(
    planOf(worldOf([GOOD, "lllwww", "rrr"])).warnings,
    "Handler shop/buy is unproven on release-2. It last worked on release-1.",
  );
});

test("the plan does not describe an unreachable release as healthy", () => {
  const w = worldOf([GOOD, GOOD]);
  assert.match(
    planOf(w).warnings,
    /do not show that release release-2 of shop is broken \(30 of 30 calls succeeded\)/,
  );
  assert.equal(
    planOf(w, undefined, [historyOf(w).current.info.deployment]).warnings,
    "The rollback also replaces handlers whose last calls succeeded: shop/buy.",
  );
});

test("a rollback to the current release moves the invocations of the previous one", () => {
  assert.deepEqual(planOf(worldOf([GOOD, "rrr", ""]), "release-3").sources, [2]);
});

test("a rollback does not go further back than a healthy release that is gone", () => {
  const w = worldOf([GOOD, GOOD, "rrr"]);
  w.must({ kind: "remove-deployment", id: historyOf(w).releases[1].info.deployment, force: false });
  assert.throws(() => choose(w), { code: "release-not-served", hint: /--to release-1 \(healthy\)/ });
  assert.deepEqual(choose(w, "release-1"), [1, 2]);
});

test("a reconstructed history uses the stored invocations, and does not guess after a possible rollback", () => {
  const upgraded = (urls: readonly string[]): World => {
    const w = new World({ settings: { edition: 5 } });
    for (const id of urls) {
      w.advance(1_000);
      w.register([SHOP], { id, force: true });
    }
    w.must({ kind: "engine-started", epoch: 2, settings: defaultApplySettings });
    return w;
  };
  const group = (deployment: string, status: string) => ({
    service: "shop",
    handler: "buy",
    deployment,
    status,
    result: "",
    count: 9,
  });
  assert.deepEqual(
    choose(upgraded(["a", "b", "c"]), undefined, [group("a", "completed"), group("b", "backing-off")]),
    [1, 2],
  );
  const stored = [group("a", "completed"), group("c", "completed")];
  assert.throws(() => choose(upgraded(["a", "b", "c", "b"]), undefined, stored), {
    code: "no-healthy-release",
    hint: /To finish that rollback, add --to release-3/,
  });
});

test("the plan names the permanent failures of a release that is healthy by its totals", () => {
  const { warnings } = planOf(worldOf([GOOD, `${GOOD}tt${GOOD}`]));
  assert.match(warnings, /counts as healthy \(60 of 62 calls succeeded\), but 2 calls failed permanently/);
});
