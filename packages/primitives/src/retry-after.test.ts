import assert from "node:assert/strict";
import { test } from "node:test";

import { parseRetryAfterMs } from "./retry-after.ts";

const NOW = Date.parse("2027-01-15T08:00:00Z");

test("Retry-After is a number of seconds, or a date in any HTTP format", () => {
  const cases: ReadonlyArray<readonly [string | null | undefined, number | undefined]> = [
    [" 3 ", 3_000],
    ["0.5", 500],
    ["Fri, 15 Jan 2027 08:00:05 GMT", 5_000],
    ["Friday, 15-Jan-27 08:00:05 GMT", 5_000],
    ["Fri Jan 15 08:00:05 2027", 5_000],
    ["Fri, 15 Jan 2027 09:00:05 +0100", 5_000],
    ["2027-01-15T07:59:55Z", -5_000],
    ...[undefined, null, "", "-3", "soon 5"].map((value) => [value, undefined] as const),
  ];
  for (const [value, ms] of cases) assert.equal(parseRetryAfterMs(value, NOW), ms, String(value));
  assert.equal(parseRetryAfterMs("Fri, 15 Jan 2027 08:00:05 GMT"), undefined);
});
