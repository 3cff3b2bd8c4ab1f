import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import type { RetryOptions } from "../context.ts";
import { RetryableError, UsageError } from "../errors.ts";
import { DURATION_MS_MAX } from "./durations.ts";
import { toManifestOptions } from "./execution-options.ts";
import { retryErrorDelayMs, retryDelayMs, stepRetryPolicy } from "./retry-policy.ts";

const NOW = Date.parse("2027-01-15T08:00:00Z");

const ASKED: ReadonlyArray<readonly [retryAfter: unknown, ms: number]> = [
  [1_500, 1_500],
  [493.5, 494],
  [-1_500, 0],
  ["30s", 30_000],
  ["-30s", 0],
  ["30", 30_000],
  [" 0 ", 0],
  ["2.5", 2_500],
  ["-3", 0],
  ["Fri, 15 Jan 2027 08:00:05 GMT", 5_000],
  ["Friday, 15-Jan-27 08:00:05 GMT", 5_000],
  ["Fri Jan 15 08:00:05 2027", 5_000],
  ["Fri, 15 Jan 2027 07:00:00 GMT", 0],
  ["2027-01-15T09:00:05+01:00", 5_000],
  [new Date(NOW + 1), 1],
];

for (const [retryAfter, ms] of ASKED) {
  test(`retryAfter ${JSON.stringify(retryAfter)} is ${ms} ms`, () => {
    const error = new RetryableError("429", { retryAfter: retryAfter as string });
    assert.equal(retryErrorDelayMs(error, NOW, assert.fail), ms);
  });
}

test("an invalid retryAfter is ignored with a warning", () => {
  const wrong = [
    Number.NaN,
    Number.POSITIVE_INFINITY,
    "soon",
    "",
    "Friday",
    "room 5",
    {},
    Object.create(null),
  ];
  for (const retryAfter of wrong) {
    const said: string[] = [];
    const error = new RetryableError("429", { retryAfter: retryAfter as string });
    assert.equal(
      retryErrorDelayMs(error, NOW, (message) => said.push(message)),
      undefined,
    );
    assert.match(
      said.join("\n"),
      /^Ignoring the invalid retryAfter .*\. Use milliseconds, a duration such as "30s"/,
    );
  }
});

test("a missing retryAfter gives no delay and no warning", () => {
  const missing = new RetryableError("429", { retryAfter: null as never });
  for (const error of [new RetryableError("429"), missing, new Error("x"), "x"])
    assert.equal(retryErrorDelayMs(error, NOW, assert.fail), undefined);
});

test("every policy either produces delays in whole milliseconds or is rejected", async () => {
  const odd = fc.constantFrom(
    Number.NaN,
    Number.POSITIVE_INFINITY,
    -1,
    -0,
    0,
    0.1,
    1e300,
    "5",
    "x",
    null,
    undefined,
    {},
  );
  const number = fc.oneof(odd, fc.double(), fc.integer({ min: -5, max: 100 }));
  const interval = fc.oneof(number, fc.constantFrom("1.5s", "0ms", "-5s", "100ms"));
  const policies = fc.record({ attempts: number, factor: number, initial: interval, max: interval });
  await fc.assert(
    fc.property(policies, fc.integer({ min: 1, max: 5_000 }), (policy, failures) => {
      const retry = policy as RetryOptions;
      let known;
      try {
        known = stepRetryPolicy(retry);
      } catch (error) {
        assert.ok(error instanceof UsageError && /^retry\.\w+: .* (Use|Specify) /.test(error.message));
        assert.throws(() => toManifestOptions({ retry }), UsageError);
        return;
      }
      assert.ok(known.attempts >= 1);
      const ms = retryDelayMs(known, failures);
      assert.ok(Number.isInteger(ms) && ms >= 0 && ms <= DURATION_MS_MAX, `${ms}`);
      const { maxAttempts, ...said } = toManifestOptions({ retry }).retryPolicy ?? {};
      assert.ok(maxAttempts === undefined || Number.isSafeInteger(maxAttempts));
      for (const value of Object.values(said)) assert.ok(Number.isFinite(value));
    }),
  );
});

test("a policy keeps the meaning of its options and has the expected defaults", () => {
  const policy = stepRetryPolicy({ attempts: 2.5, factor: 1.5, initial: "10ms", max: "30ms" });
  assert.equal(policy.attempts, 3);
  assert.deepEqual(
    [1, 2, 3, 4].map((failures) => retryDelayMs(policy, failures)),
    [10, 15, 23, 30],
  );
  assert.deepEqual(stepRetryPolicy({}), { attempts: Infinity, initialMs: 100, factor: 2, maxMs: 60_000 });
});
