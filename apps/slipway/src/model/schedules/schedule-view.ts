/** The state of scheduled commands, as the API returns it. All times are in epoch milliseconds. */

/** "not_started" means that the command certainly did not run. An "interrupted" command may have done part of its work. */
export type ScheduledRunOutcome = "succeeded" | "failed" | "timed_out" | "interrupted" | "not_started";

export interface ScheduledRunView {
  /** For a manual run, the time of the request. */
  readonly dueAt: number;
  readonly startedAt: number;
  readonly deployment: string;
  /** Set if a user started the run. */
  readonly manual?: { readonly id: string; readonly actor: string };
}

export interface EndedScheduledRunView extends ScheduledRunView {
  readonly endedAt: number;
  readonly outcome: ScheduledRunOutcome;
  readonly exitCode?: number;
  /** Explains an outcome other than "succeeded", without a final period. */
  readonly reason?: string;
}

export interface ScheduledRunHistory {
  readonly running?: ScheduledRunView;
  /** The most recent completed runs, newest first. */
  readonly runs: readonly EndedScheduledRunView[];
}

export interface SkippedOccurrenceView {
  readonly dueAt: number;
  /** A complete sentence. */
  readonly reason: string;
}

export interface ScheduledCommandView {
  readonly name: string;
  readonly cron: string;
  readonly zone: string;
  readonly command: string;
  /** Null while the schedule is paused. In the past while an occurrence is waiting to start. */
  readonly nextAt: number | null;
  /** A complete sentence. */
  readonly pausedReason?: string;
  /** Complete sentences. Set until the next run if a changed timing has brought that run forward. */
  readonly warning?: string;
  readonly running?: ScheduledRunView;
  readonly last?: EndedScheduledRunView;
  /** The first occurrence of the latest series that was skipped or missed, if that was recent. */
  readonly skipped?: SkippedOccurrenceView;
}
