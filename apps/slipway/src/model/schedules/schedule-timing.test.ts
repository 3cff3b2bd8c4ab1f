import assert from "node:assert/strict";
import { it } from "node:test";

import { nextDueAt, requireValidTimings } from "./schedule-timing.ts";

function problemOf(cron: string): string {
  try {
    requireValidTimings([{ name: "report", cron, zone: "UTC", command: "a", timeoutMs: 1, previews: false }]);
  } catch (error) {
    return (error as Error).message;
  }
  return assert.fail(`${cron} was accepted`);
}

it("the error for an interval suggests an expression with that interval", () => {
  for (const [text, seconds] of [
    ["@every 5m", 300],
    ["@every 30s", 30],
    ["rate(1 hour)", 3_600],
    ["6h", 21_600],
    ["@every 24h", 86_400],
  ] as const) {
    const timing = { cron: /Use "(.*)"/.exec(problemOf(text))?.[1] ?? "", zone: "UTC" };
    const first = nextDueAt(timing, 0);
    assert.deepEqual([first, nextDueAt(timing, first)], [seconds * 1_000, seconds * 2_000], text);
  }
});

it('no error recommends the option "every", which slipway.json rejects', () => {
  for (const cron of ["@every 7m", "@every 2d", "@every soon", "*/90 * * * *"]) {
    assert.doesNotMatch(problemOf(cron), /"every"|Use "/, cron);
    assert.match(problemOf(cron), /fixed times/, cron);
  }
});
