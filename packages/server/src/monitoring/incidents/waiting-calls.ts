/** Samples the calls that are due but cannot start because of a rule, a pause or the lock of a key. */

import { findPauseRules, type HandlerTarget } from "@holdfast/engine";
import { MINUTE } from "@holdfast/protocol";

import { waitStartedAt } from "../../base/index.ts";
import { sameHandlerFilter, type ScannedCall, type InvocationScan } from "./invocation-scan.ts";

/** The maximum number of rows that one search reads. */
const ROWS_MAX = 100;
/**
 * The minimum ages at which the newest waiting calls are sampled. The oldest calls show which tenant caused a backlog, and
 * the newest show which tenants are stuck behind it. Several ages are sampled because the severity depends on how long those
 * tenants have waited.
 */
const AGES_MS = [MINUTE, 5 * MINUTE, 15 * MINUTE] as const;

export type WaitingCall = ScannedCall & {
  readonly target: HandlerTarget;
  readonly status: "ready" | "queued";
  readonly since: number;
  /** The pattern of the pause that applies to the call. */
  readonly pause: string | undefined;
};

/** Returns the sampled calls, longest wait first. */
export async function readWaitingCalls(scan: InvocationScan): Promise<readonly WaitingCall[]> {
  const { engine, now } = scan;
  const waiting = new Map<string, WaitingCall>();
  for (const status of ["ready", "queued"] as const) {
    for (const [handler, share] of scan.handlers((group) => group.status === status)) {
      const limit = Math.min(ROWS_MAX, share);
      const search = (ageMs: number, order: "oldest" | "newest") =>
        scan.rows({ ...handler, status: [status], createdBefore: now - ageMs }, limit, order);
      const hasMore =
        scan.count((group) => sameHandlerFilter(handler)(group) && group.status === status) > limit;
      const searches = [
        search(MINUTE, "oldest"),
        ...(hasMore ? AGES_MS.map((ms) => search(ms, "newest")) : []),
      ];
      for (const rows of searches) {
        for await (const row of rows) {
          if (row.status !== status) continue;
          const { target, breaks } = row;
          const since = breaks.findLast(({ to }) => to === 0)?.from ?? waitStartedAt(row);
          const pause = findPauseRules(engine.tables, target)[0]?.pattern;
          waiting.set(row.id, { ...scan.summarize(row), target, status, since, pause });
        }
      }
    }
  }
  return [...waiting.values()].toSorted((a, b) => a.since - b.since);
}
