import assert from "node:assert/strict";
import { test } from "node:test";

import { compareCanary, comparableTrafficCounts } from "./canary-verdict.ts";
import { HARMFUL_RELEASES, HEALTHY_RELEASES, simulateCanary } from "./testing/canary-simulation.ts";
import { addToTrafficCounts, emptyTrafficCounts } from "./traffic-counts.ts";

/** Builds counts from groups of [requests, status, milliseconds]. */
function counts(...groups) {
  const sum = emptyTrafficCounts();
  for (const [requests, status, ms] of groups)
    for (let index = 0; index < requests; index++) addToTrafficCounts(sum, status, ms);
  return sum;
}

const LIVE = counts([9_950, 200, 20], [50, 500, 20]);
const verdictOf = (...parameters) => compareCanary(...parameters).verdict;

test("the evidence has the counts, the rates, the percentiles and the reason", () => {
  const { verdict, reason, live, canary } = compareCanary(LIVE, counts([450, 200, 20], [50, 503, 20]));
  assert.equal(verdict, "unhealthy");
  assert.equal(
    reason,
    "The canary had server errors in 50 of 500 requests (10%), and the live version in 50 of 10000 requests (0.5%).",
  );
  assert.deepEqual([live.requests, live.serverErrorPercent, canary.serverErrors], [10_000, 0.5, 50]);
  assert(Math.abs(canary.latency.p99 - 20) < 2);
});

test("too little traffic or an inconclusive comparison is never healthy", () => {
  const [none, down] = [emptyTrafficCounts(), counts([5_000, 500, 20])];
  for (const [live, canary, limits] of [
    [none, none, { minRequests: 0 }],
    [LIVE, none],
    [none, LIVE],
    [LIVE, counts([999, 200, 20]), { minRequests: 1_000 }],
    [LIVE, counts([20, 200, 20]), { minRequests: 1 }],
    [LIVE, counts([194, 200, 20], [6, 500, 20])],
    [LIVE, counts([180, 200, 20], [20, 200, 900])],
    [down, down],
    [comparableTrafficCounts(LIVE, 0), comparableTrafficCounts(LIVE, 0)],
  ])
    assert.equal(verdictOf(live, canary, limits), "not-enough-data");
});

test("a canary that fails every request is unhealthy after a few requests", () => {
  assert.equal(verdictOf(counts([100, 200, 20]), counts([5, 503, 0]), {}, 0), "unhealthy");
  assert.equal(verdictOf(counts([100, 200, 20]), counts([1, 503, 0]), {}, 0), "not-enough-data");
});

test("a canary that fixes fast failures is not slow", () => {
  for (const status of [404, 500])
    assert.equal(verdictOf(counts([5_000, status, 1]), counts([500, 200, 80])), "healthy");
});

test("client disconnects are compared separately from errors", () => {
  const abandoning = (abandoned, ...groups) => ({ ...counts([abandoned, 499, 20], ...groups), abandoned });
  const live = abandoning(3_000, [16_900, 200, 20], [100, 500, 20]);
  for (const [canary, verdict, reason] of [
    [abandoning(160, [835, 200, 20], [5, 500, 20]), "healthy", /within the limits/],
    [abandoning(0, [900, 200, 20], [100, 500, 20]), "unhealthy", /server errors in 100 of/],
    [abandoning(0, [800, 200, 20], [200, 404, 20]), "unhealthy", /client errors in 200 of/],
    [abandoning(300, [700, 200, 20]), "unhealthy", /client disconnects in 300 of/],
  ]) {
    assert.equal(verdictOf(live, canary), verdict);
    assert.match(compareCanary(live, canary).reason, reason);
  }
  assert.equal(verdictOf(LIVE, abandoning(60, [940, 200, 20])), "unhealthy");
});

test("cancelled streams are healthy unless the canary has more of them", () => {
  const cancelling = (requests, cancelled) => ({ ...counts([requests, 200, 20]), cancelled });
  assert.deepEqual(
    [
      [0, 100],
      [3_000, 320],
      [10_000, 1_000],
    ].map(([live, canary]) => verdictOf(cancelling(10_000, live), cancelling(1_000, canary))),
    ["unhealthy", "healthy", "healthy"],
  );
});

test("client errors have their own limit", () => {
  const rejecting = counts([4_750, 200, 20], [250, 401, 20]);
  assert.deepEqual(
    [{}, { clientErrorIncrease: 10 }, { errorIncrease: 5 }].map((limits) =>
      verdictOf(LIVE, rejecting, limits),
    ),
    ["unhealthy", "healthy", "healthy"],
  );
});

test("dropped WebSockets are compared with the other WebSockets, even if they are a small part of the requests", () => {
  const dropping = (dropped) => ({ ...LIVE, sockets: 50, droppedSockets: dropped, incomplete: dropped });
  assert.match(compareCanary(dropping(1), dropping(50)).reason, /^The canary dropped 50 of 50 WebSockets/);
  assert.deepEqual(
    [verdictOf(dropping(1), dropping(50)), verdictOf(dropping(48), dropping(50))],
    ["unhealthy", "healthy"],
  );
});

test("the reason mentions the requests that hang", () => {
  const { reason } = compareCanary(LIVE, { ...emptyTrafficCounts(), inFlight: 55 });
  assert.match(reason, /0 of the 100 required requests\. It has not responded to 55 more\.$/);
});

test("errors count during the warm-up, and a stall early in a step is not a slow release", () => {
  assert.equal(verdictOf(LIVE, comparableTrafficCounts(counts([50, 500, 1]), 0), {}, 0), "unhealthy");
  const stalled = counts([900, 200, 20], [100, 200, 900]);
  assert.deepEqual(
    [verdictOf(LIVE, stalled, {}, 0.2), verdictOf(LIVE, stalled, {}, 1)],
    ["not-enough-data", "unhealthy"],
  );
});

test("the limits apply", () => {
  const [failing, slow] = [counts([9_600, 200, 20], [400, 500, 20]), counts([1_000, 200, 50])];
  assert.deepEqual(
    [verdictOf(LIVE, failing), verdictOf(LIVE, failing, { errorIncrease: 5 })],
    ["unhealthy", "healthy"],
  );
  assert.deepEqual(
    [verdictOf(LIVE, slow), verdictOf(LIVE, slow, { latencyFactor: 3 })],
    ["unhealthy", "healthy"],
  );
});

for (const [name, release] of Object.entries(HEALTHY_RELEASES))
  test(`a healthy release is not rolled back: ${name}`, () => {
    const outcomes = simulateCanary(release, { runs: 10, percent: 5, canaryRequests: 1_000 });
    assert(outcomes.unhealthy === 0 && outcomes.healthy >= 7, JSON.stringify(outcomes));
  });

for (const [name, release] of Object.entries(HARMFUL_RELEASES))
  test(`a harmful release is rolled back during the first step: ${name}`, () => {
    assert.equal(simulateCanary(release, { runs: 10, percent: 5, canaryRequests: 1_000 }).unhealthy, 10);
  });
