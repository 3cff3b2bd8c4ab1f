/**
 * A theme adds verbs only to its own seeds. Adding a theme does not change the runs of other seeds and histories, so they
 * still detect the same seeded bugs. A theme's seeds start with its name and "-": `npm run sim -- --base NAME-TEXT`.
 */

import { calleesHistory } from "../../engine/src/testing/callees-history.ts";
import type { HistoryTheme } from "../../engine/src/testing/history-theme.ts";
import { inFlightHistory } from "../../engine/src/testing/in-flight-history.ts";
import { ratesHistory } from "../../engine/src/testing/rates-history.ts";
import { streamsHistory } from "../../engine/src/testing/streams-history.ts";
import { REMOTE_EVENT_MARKERS, REMOTE_SCHEDULE_MARKERS } from "./markers-partitions.ts";
import { COMMIT_MARKERS } from "./markers-records.ts";
import { scheduleHistories } from "./model/history-schedules.ts";
import type { Random } from "./random.ts";
import { withGrowth, withPartitions } from "./world/partitions/partition-plan.ts";
import { withRemoteEvents } from "./world/partitions/remote-events-plan.ts";
import { withRemoteSchedules } from "./world/partitions/remote-schedules-plan.ts";
import { withBacklog } from "./world/plan-backlog.ts";
import { withCallees, withRemoteCallees } from "./world/plan-callees.ts";
import { withCancels } from "./world/plan-cancels.ts";
import { withCommitQuestions } from "./world/plan-commits.ts";
import { withInFlightLimits } from "./world/plan-in-flight.ts";
import { withRates } from "./world/plan-rates.ts";
import { withSchedules } from "./world/plan-schedules.ts";
import { withSince } from "./world/plan-since.ts";
import { withSlices } from "./world/plan-slices.ts";
import { withStreams } from "./world/plan-streams.ts";
import type { Plan } from "./world/plan.ts";

export type Theme = {
  /**
   * Extends a plan. If the seed has the prefix "cluster-", the plan runs on several servers. `random` is an independent
   * stream.
   */
  readonly plan: (random: Random, plan: Plan) => Plan;
  /** Extends the histories that compare the state machine alone with the model. */
  readonly history?: HistoryTheme;
  /** The markers that a batch of this theme's seeds must reach. */
  readonly markers?: readonly string[];
};

export const THEMES: Readonly<Record<string, Theme>> = {
  backlog: { plan: withBacklog },
  callees: { plan: withCallees, history: calleesHistory },
  "remote-callees": { plan: withRemoteCallees },
  "remote-events": { plan: withRemoteEvents, markers: Object.keys(REMOTE_EVENT_MARKERS) },
  "remote-schedules": { plan: withRemoteSchedules, markers: Object.keys(REMOTE_SCHEDULE_MARKERS) },
  cancels: { plan: withCancels },
  commits: { plan: withCommitQuestions, markers: Object.keys(COMMIT_MARKERS) },
  growth: { plan: withGrowth },
  "in-flight": { plan: withInFlightLimits, history: inFlightHistory },
  partitions: { plan: withPartitions },
  since: { plan: withSince },
  rates: { plan: withRates, history: ratesHistory },
  slices: { plan: withSlices },
  schedules: { plan: withSchedules, history: scheduleHistories },
  streams: { plan: withStreams, history: streamsHistory() },
};

export function themeOf(seed: string): Theme | undefined {
  return Object.entries(THEMES).find(([name]) => seed.startsWith(`${name}-`))?.[1];
}
