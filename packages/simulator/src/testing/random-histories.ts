import { test } from "node:test";

import * as fc from "fast-check";

import { playHistory } from "../../../engine/src/testing/random-history.ts";
import { modelWatcher } from "../model/histories.ts";
import { THEMES } from "../themes.ts";

export const histories: fc.Arbitrary<number[]> = fc.array(fc.nat(100_000), {
  minLength: 400,
  maxLength: 1_500,
  size: "max",
});

/** Declares tests that compare the engine with the model. HOLDFAST_HISTORIES overrides the number of histories. */
export function testRandomHistories(count: number): void {
  const runs = Number(process.env["HOLDFAST_HISTORIES"] ?? count);
  test("in random histories, the model and the product agree, restarts change nothing, and no rows leak", async () => {
    await fc.assert(
      fc.property(histories, (numbers) => playHistory(numbers, { watcher: modelWatcher() })),
      { numRuns: runs },
    );
  });

  for (const [name, { history }] of Object.entries(THEMES)) {
    if (history === undefined) continue;
    test(`in random histories with the ${name} theme, the model and the product agree`, async () => {
      await fc.assert(
        fc.property(histories, (numbers) => playHistory(numbers, { watcher: modelWatcher() }, history)),
        { numRuns: Math.ceil(runs / 3) },
      );
    });
  }
}
