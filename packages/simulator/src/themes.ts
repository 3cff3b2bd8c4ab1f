/**
 * Themes add verbs to runs of their own, so that all other seeds and histories keep their runs and their seeded bugs are found where
 * they were. The seeds of a theme begin with its name and "-": `npm run sim -- --base NAME-TEXT`.
 */

import type { HistoryTheme } from "../../engine/src/testing/history-theme.ts";
import { ratesHistory } from "../../engine/src/testing/rates-history.ts";
import { scheduleHistories } from "./model/history-schedules.ts";
import type { Random } from "./random.ts";
import { withCancels } from "./world/plan-cancels.ts";
import { withRates } from "./world/plan-rates.ts";
import { withSchedules } from "./world/plan-schedules.ts";
import { withSince } from "./world/plan-since.ts";
import type { Plan } from "./world/plan.ts";

export type Theme = {
  /** Adds to a plan. With "cluster-" in front of the seed, several servers carry it out. `random` is a stream of its own. */
  readonly plan: (random: Random, plan: Plan) => Plan;
  /** Adds to the histories in which the fold alone is compared with the model. */
  readonly history?: HistoryTheme;
};

export const THEMES: Readonly<Record<string, Theme>> = {
  cancels: { plan: withCancels },
  since: { plan: withSince },
  rates: { plan: withRates, history: ratesHistory },
  schedules: { plan: withSchedules, history: scheduleHistories },
};

export function themeOf(seed: string): Theme | undefined {
  return Object.entries(THEMES).find(([name]) => seed.startsWith(`${name}-`))?.[1];
}
