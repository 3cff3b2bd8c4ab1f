/** Tests the retry delay that an unavailable endpoint requests. `hostile-restate.test.ts` covers its other responses. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { formatMediaType, endpointRejectionOf, parseRetryAfter } from "./rejected-attempt.ts";

const NOW = Date.parse("2027-01-15T08:00:00Z");
const DAY_MS = 24 * 60 * 60 * 1_000;

describe("Retry-After", () => {
  const cases: ReadonlyArray<readonly [value: string | undefined, ms: number | undefined]> = [
    [undefined, undefined],
    ["0", 100],
    ["3", 3_000],
    [" 3 ", 3_000],
    ["-3", undefined],
    ["3.5", undefined],
    ["soon", undefined],
    ["", undefined],
    ["Fri, 15 Jan 2027 08:00:05 GMT", 5_000],
    ["Fri, 15 Jan 2027 07:59:55 GMT", undefined],
    ["999999999", DAY_MS],
    ["9999999999999999999999", undefined],
    ["Fri, 15 Jan 2099 08:00:05 GMT", DAY_MS],
  ];
  for (const [value, ms] of cases) {
    it(`"${value ?? "missing"}" is ${ms === undefined ? "no time" : `${ms} ms`}`, () =>
      assert.equal(parseRetryAfter(value, NOW), ms));
  }

  it("is honored only with status 429 or 503", () => {
    const headers = { "retry-after": "3" };
    assert.deepEqual(endpointRejectionOf(503, headers, "a/b", NOW)?.next, {
      isCounted: true,
      delayMs: 3_000,
    });
    assert.deepEqual(endpointRejectionOf(429, headers, "a/b", NOW)?.next, {
      isCounted: true,
      delayMs: 3_000,
    });
    assert.deepEqual(endpointRejectionOf(500, headers, "a/b", NOW)?.next, { isCounted: true });
  });
});

describe("a content type in an error message:", () => {
  const cases: ReadonlyArray<readonly [type: string | undefined, shown: string]> = [
    [undefined, "no content type"],
    ["text/html; charset=utf-8", "text/html"],
    ["application/vnd.restate.invocation.v5", "application/vnd.restate.invocation.v5"],
    ["say something", "no content type"],
    [`text/${"x".repeat(200)}`, "no content type"],
  ];
  for (const [type, shown] of cases) {
    it(`"${type?.slice(0, 40) ?? "missing"}" is shown as "${shown}"`, () =>
      assert.equal(formatMediaType(type), shown));
  }
});
