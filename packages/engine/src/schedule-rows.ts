/**
 * The stored rows of schedules. Each schedule has a row of its own, one timer, and a ring of rows for its history, so firing one
 * reads and writes the same however many there are.
 */
import type { Overlap, ScheduleSettings } from "@holdfast/protocol";

/** A time of a schedule. `at` is when it fires: `due` with its jitter. */
export type PlannedTime = { readonly due: number; readonly at: number };

/** The settings that determine when a schedule fires. */
export type ScheduleTiming = Pick<ScheduleSettings, "cron" | "every" | "zone" | "start" | "end" | "jitter">;

/** A timing that applied from `after` (exclusive) to `until` (inclusive). */
export type EarlierTiming = {
  readonly timing: ScheduleTiming;
  readonly after: number;
  readonly until: number;
};

/** A period in which a schedule started runs, from `from` (inclusive) to `until` (exclusive). */
export type CoveredPeriod = {
  readonly from: number;
  readonly until: number;
  /** Identifies a calendar, all of whose occurrences in the period ran. Absent if it is unknown which occurrences ran. */
  readonly calendar?: number;
  /** The period stands for the runs that started before the sixth edition. */
  readonly isLegacy?: true;
};

/** What a backfill needs to know about a schedule to decide whether another one may do the same work. It outlives the schedule. */
export type ScheduleProfile = {
  readonly name: string;
  readonly isDeclared: boolean;
  readonly settings: Pick<ScheduleSettings, "service" | "handler" | "key"> & ScheduleTiming;
  /** Hash of `key`, `scope`, `limitKey` and `input`. A collision only makes a backfill ask for confirmation. */
  readonly argumentsHash: number;
  readonly createdAt: number;
  /** When it was undeclared or deleted, oldest first. */
  readonly absences: readonly CoveredPeriod[];
  /** The periods of the occurrences that ran or are waiting. */
  readonly runs: readonly CoveredPeriod[];
};

export type ScheduleCounts = { ran: number; skipped: number; missed: number; lastMissedAt: number };

export type ScheduleRow = {
  readonly name: string;
  /** What the code says, or said last. Absent for a schedule that was created at run time. */
  declared?: ScheduleSettings;
  /** What was set at run time. It comes before what the code says. */
  set: Partial<ScheduleSettings>;
  readonly createdAt: number;
  modifiedAt: number;
  /** When the timing last changed. The current timing applies only to later occurrences. */
  since: number;
  /** Replaced timings that may still have occurrences without an outcome, oldest first. While there are any, the timer is due. */
  earlier?: readonly EarlierTiming[];
  /** Sorted by `from`. Absent until a run starts in the sixth edition. */
  covered?: readonly CoveredPeriod[];
  /** When the code did not declare it, oldest first. Recorded from the sixth edition on. */
  absences?: readonly CoveredPeriod[];
  /** The zone that was set at run time before `every` replaced `cron`. It applies again when `cron` returns. */
  formerZone?: string;
  /** When the last pause ended. */
  resumedAt?: number;
  /** Absent if it has ended, or until the server has worked it out: then its timer is due at once. */
  next?: PlannedTime;
  /** Key of its timer; "" without one. */
  timer: string;
  /** The reason of a pause, which may be "". */
  paused?: string;
  /** `over`: it has no further time. `unreadable`: the server cannot work out its times, and `detail` says why. */
  ended?: { readonly why: "over" | "undeclared" | "unreadable"; readonly detail?: string };
  /** Its runs that have not ended, and the times that wait for them, oldest first. */
  running: ScheduleRun[];
  waiting: ScheduleRun[];
  /** Number of entries that its history has ever had. */
  entries: number;
  readonly counts: ScheduleCounts;
};

export type ScheduleRun = DueTime & {
  /** Its number in the history. */
  readonly entry: number;
  /**
   * Absent for a run that the overlap policy treats as on time.
   * - `backfill`: a backfill requested it.
   * - `delayed`: an outage or a backfill held it up.
   * - `catch-up`: it was due during an outage and `catchUp` asks for it, so the overlap policy never skips it.
   */
  kind?: "backfill" | "delayed" | "catch-up";
};

export type NotRun =
  | "overlap"
  | "replaced"
  | "paused"
  | "undeclared"
  | "exists"
  | "late"
  | "backlog"
  | "refused"
  | "unreadable";

/** An entry of a history: one time, or several in a row that did not run for the same reason. */
export type ScheduleEntryRow = {
  readonly due: number;
  at: number;
  outcome: "ran" | "waiting" | "skipped" | "missed";
  why?: NotRun;
  /** The invocation that was in the way, or the message of a refusal. */
  detail?: string;
  readonly by?: "run" | "backfill";
  id?: string;
  result?: "succeeded" | "failed" | "cancelled";
  /** For several times. `isMore`: there were more than `count`. */
  several?: { readonly last: number; readonly count: number; readonly isMore: boolean };
};

/** Of all schedules of the partition, also of those that were deleted. `schedules` is how many there are now. */
export type ScheduleTotalsRow = ScheduleCounts & { schedules: number };

/** A time to run, with the id for its invocation. */
export type DueTime = {
  readonly due: number;
  readonly id: string;
  /** The calendar of the occurrence, and that calendar's next occurrence. Absent for a manual run, and before the sixth edition. */
  readonly covers?: { readonly calendar: number; readonly until: number };
};

export type ScheduleChange =
  | {
      readonly op: "create";
      readonly settings: ScheduleSettings;
      readonly replace: boolean;
      readonly paused: boolean;
    }
  | {
      readonly op: "update";
      readonly set: Partial<ScheduleSettings>;
      readonly unset: ReadonlyArray<keyof ScheduleSettings>;
    }
  | { readonly op: "pause"; readonly reason: string }
  | { readonly op: "resume" }
  | { readonly op: "delete" }
  | {
      readonly op: "run" | "backfill";
      readonly times: readonly DueTime[];
      readonly overlap?: Overlap;
      /** Leaves out occurrences that ran or are waiting. Another backfill may have been applied since the server checked. */
      readonly once?: true;
    };

/** What the server has worked out for a schedule whose timer is due. */
export type ScheduleTick = {
  readonly timer: string;
  /** Occurrences that are too late to run, or all remaining ones of an undeclared schedule. They come before `times`. */
  readonly late?: {
    readonly first: number;
    readonly last: number;
    readonly count: number;
    readonly isMore: boolean;
  };
  readonly times: readonly DueTime[];
  /** The server is reporting these occurrences late. */
  readonly afterOutage?: true;
  /** Absent: there is none. */
  readonly next?: PlannedTime;
  /** Why the times cannot be worked out, such as a zone that this machine does not know. */
  readonly problem?: string;
};
