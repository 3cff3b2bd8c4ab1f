/** The result of checking one option of a schedule for a meaning that its author might not have intended. */

import type { ScheduleJson } from "@holdfast/protocol";

export type ScheduleSuggestion = Pick<ScheduleJson, "cron" | "every" | "zone">;

export type ScheduleLintResult = {
  /** Why a new schedule cannot use the value, and what to write instead. A schedule that already has the value keeps it. */
  readonly error?: string;
  /** The Holdfast options that match the meaning of the rejected value in the scheduler it was written for. */
  readonly equivalent?: ScheduleSuggestion;
  /** Set if the value is accepted but another scheduler reads it differently. */
  readonly warning?: string;
};
