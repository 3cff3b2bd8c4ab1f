/** Compares the fold with the model over random histories of records, without a world around them. */

import { playHistory } from "../../../engine/src/testing/any-history.ts";
import type { WorldWatcher } from "../../../engine/src/testing/world.ts";
import { createRandom } from "../random.ts";
import { THEMES } from "../themes.ts";
import { describeDifference } from "./compare.ts";
import { ModelDifferential } from "./model-differential.ts";

/** All of the tables are compared once in so many records; what a record concerns, with each. */
const COMPARE_ALL_EVERY = 16;
const NUMBERS = 1_500;

/** Throws at the first record after which model and product differ. */
export function modelWatcher(): WorldWatcher {
  const beside = new ModelDifferential();
  let records = 0;
  return {
    applied(record, { outcome, effects }, tables) {
      const differences = beside.apply(record, outcome, effects, tables);
      if (records++ % COMPARE_ALL_EVERY === 0) differences.push(...beside.compareAll(tables));
      if (differences.length === 0) return;
      const texts = differences.map(describeDifference).join("\n");
      throw new Error(`MODEL-1: model and product differ at ${record.body.kind}: ${texts}`);
    },
  };
}

/** Plays the history of a number. Returns why it fails, if it does. */
export function failureOfHistory(number: number, theme?: string): string | undefined {
  const random = createRandom(`history-${number}`);
  try {
    playHistory(
      Array.from({ length: NUMBERS }, () => random.below(100_000)),
      { watcher: modelWatcher() },
      theme === undefined ? undefined : THEMES[theme]?.history,
    );
    return undefined;
  } catch (error) {
    return String(error);
  }
}
