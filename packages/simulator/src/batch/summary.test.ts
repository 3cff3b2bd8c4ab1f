import assert from "node:assert/strict";
import { it } from "node:test";

import { THEMES } from "../themes.ts";
import { emptyReport } from "./seed-report.ts";
import { coverageProblems, SEEDS_FOR_COVERAGE, SEEDS_FOR_THEME } from "./summary.ts";

it("a batch must reach the markers and verb pairs as soon as it has enough seeds", () => {
  const problemsAt = (seeds: number) => coverageProblems({ ...emptyReport(), seeds }).join("\n");
  assert.match(problemsAt(SEEDS_FOR_COVERAGE), /markers that no run reached.*of verb pairs/s);
  assert.doesNotMatch(problemsAt(SEEDS_FOR_COVERAGE - 1), /markers|verb pairs/);
});

for (const theme of ["remote-events", "remote-schedules"])
  it(`a batch of ${theme} must reach each marker of that theme`, () => {
    const [first, ...others] = THEMES[theme]?.markers ?? [];
    const markers = Object.fromEntries(others.map((marker) => [marker, 1]));
    const problemsAt = (seeds: number) =>
      coverageProblems({
        ...emptyReport(),
        seeds,
        bases: { [`${theme}-a`]: seeds },
        markers,
        virtualMs: 1_000,
        cpuMs: 1,
      });
    assert.deepEqual(problemsAt(SEEDS_FOR_THEME), [`markers that no seed of ${theme}-a reached: ${first}`]);
    assert.deepEqual(problemsAt(SEEDS_FOR_THEME - 1), []);
  });
