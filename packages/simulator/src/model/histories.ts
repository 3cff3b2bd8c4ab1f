/** Compares the state machine with the model over random histories of records, without a simulated world. */

import { playHistory } from "../../../engine/src/testing/random-history.ts";
import type { WorldWatcher } from "../../../engine/src/testing/test-world.ts";
import { createRandom } from "../random.ts";
import { THEMES } from "../themes.ts";
import { describeDifference } from "./compare.ts";
import { ModelDifferential } from "./model-differential.ts";

/** All tables are compared once per this many records. The rows that a record affects are compared after every record. */
const COMPARE_ALL_EVERY = 16;
const NUMBERS = 1_500;

/** Returns a watcher that throws at the first record after which the model and the product differ. */
export function modelWatcher(): WorldWatcher {
  const differential = new ModelDifferential();
  let records = 0;
  return {
    applied(record, { outcome, effects }, tables) {
      const differences = differential.apply(record, outcome, effects, tables);
      if (records++ % COMPARE_ALL_EVERY === 0) differences.push(...differential.compareAll(tables));
      if (differences.length === 0) return;
      const texts = differences.map(describeDifference).join("\n");
      throw new Error(`MODEL-1: model and product differ at ${record.body.kind}: ${texts}`);
    },
  };
}

/** Gives each partition its own model. */
export function modelsWatcher(): WorldWatcher {
  const models = new Map<object, WorldWatcher>();
  return {
    applied(record, applied, tables) {
      const model = models.get(tables) ?? modelWatcher();
      models.set(tables, model);
      model.applied(record, applied, tables);
    },
  };
}

/** Plays the history with the given number. Returns the failure message, if any. */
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
