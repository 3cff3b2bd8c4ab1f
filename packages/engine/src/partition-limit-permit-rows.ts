/** The rows and messages that apply one handler rule to all partitions together. See `limits/partition-permits.ts`. */
import type { RateDebt } from "./rows.ts";

/**
 * What the coordinator knows about the limits of a handler's bucket:
 * - "free": no other bucket or partition is waiting for the slots that this one holds.
 * - "contended": another one is, so each released slot must be returned.
 * - "exceeded": more may be in use than a changed rule allows, so invocations in the backlog must queue again.
 */
export type LimitContentionLevel = "free" | "contended" | "exceeded";

/** A partition's use of one handler's bucket. */
export type PermitUsage = {
  /** The slots that are held, including those of unused permits. */
  slots: number;
  /** The starts that can still happen without a new permit. */
  starts: number;
  /** The number of queued invocations that have no permit. */
  wanted: number;
  mode: LimitContentionLevel;
};

export type BucketPermits = {
  unused: number;
  /** The starts that count toward a rate, and have not been reported. */
  started: number;
  mode: LimitContentionLevel;
  /** The last reported use, as JSON. */
  reported: string;
};

/** A partition's permits for one service. */
export type PartitionPermitsRow = {
  /** Identifies the service's rules. */
  readonly rules: string;
  /** The version of all rules when the service's rules changed. Permits and reports are valid for only one version. */
  readonly version: number;
  /** False until the attempts that were running at the change have been listed. */
  isCounted: boolean;
  /** True if the coordinator is waiting for a report. */
  owesReport: boolean;
  timer: string;
  readonly buckets: Record<string, BucketPermits>;
};

/** An upper bound on what one partition uses in one handler's bucket. */
export type PermitAccount = PermitUsage & {
  readonly partition: number;
  readonly bucket: string;
  /** The permits that are included in this account, and have not been sent. */
  unsent: number;
  /** The number of permits in the current round-robin turn. */
  inTurn: number;
};

/** The coordinator's accounts for one service. */
export type PermitLedgerRow = {
  /** For each partition: "unknown" until its first report, and "granted" from each grant until the response. */
  readonly partitions: Array<"unknown" | "granted" | "reported">;
  /** In round-robin order. */
  accounts: PermitAccount[];
  /** The rate debt of all partitions together, by bucket. */
  readonly debts: Record<string, RateDebt>;
  timer: string;
};

export type PermitReportMessage = {
  readonly kind: "permit-report";
  readonly service: string;
  readonly version: number;
  /** True for the first report after a grant. An earlier report does not include the granted permits. */
  readonly isResponse: boolean;
  readonly buckets: Readonly<Record<string, PermitUsage & { readonly started: number }>>;
};

export type PermitGrantMessage = {
  readonly kind: "permit-grant";
  readonly service: string;
  readonly buckets: Record<string, { readonly permits: number; readonly mode: LimitContentionLevel }>;
};

/** Counts a partition's running attempts toward the changed rules of a service. Only the server can list them. */
export type CountRunningRecord = {
  readonly kind: "count-running";
  readonly service: string;
  readonly version: number;
  readonly ids: readonly string[];
};
