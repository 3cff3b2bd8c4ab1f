/** Reads what `/metrics` shows of an engine, except for what its parts count by themselves. */

import {
  bucketOfRule,
  IN_PROCESS_SCHEME,
  type DeploymentRow,
  type InvocationStatus,
  type Tables,
} from "@holdfast/engine";
import { HANDLER_RULE, shownPattern } from "@holdfast/protocol";
import type { CheckpointStore } from "@holdfast/storage";

import type { Clock } from "../base/clock.ts";
import { diskUse } from "../base/disk-use.ts";
import { acceptedAt, OTHER, type HandlerMeters } from "../metrics/handler-meters.ts";
import { sample, type Sample } from "../metrics/sample.ts";

/**
 * Reasons that follow from the status, which is counted with every record. All others but "no-process" are one here: "event". The
 * deployments have metrics of their own.
 */
const REASONS: ReadonlyArray<{ readonly reason: string; readonly status: InvocationStatus }> = [
  { reason: "scheduled", status: "scheduled" },
  { reason: "key", status: "queued" },
  { reason: "limit", status: "ready" },
  { reason: "retry", status: "backing-off" },
  { reason: "event", status: "suspended" },
  { reason: "paused", status: "paused" },
];
/** Deployments with a line of their own. Further ones share one. */
const DEPLOYMENTS_MAX = 100;
/** Rules for handlers that have lines. */
const RULES_MAX = 100;
/** Stored invocations that are looked at to find the oldest of a status. Some have left it since the checkpoint. */
const OLDEST_SEEN = 20;
/** Longest wait for them, ms. Lists are searched in the same thread, and Prometheus waits for ten seconds. */
const AGES_MS_MAX = 1_000;

type Partition = { readonly tables: Tables; readonly store: CheckpointStore; readonly meters: HandlerMeters };

/** `attemptsWaiting`: attempts beyond the limit of the invoker. */
export async function measureWaiting(
  partition: Partition,
  clock: Pick<Clock, "now" | "after">,
  attemptsWaiting: number,
): Promise<Sample[]> {
  const counts = REASONS.map(({ reason, status }) =>
    sample("holdfast_waiting_invocations", partition.meters.count(status), reason),
  );
  const { promise: late, resolve: giveUp } = Promise.withResolvers<readonly Sample[]>();
  const stop = clock.after(AGES_MS_MAX, () => giveUp([]));
  // A store that cannot be read is a problem of its own, and then the other numbers are needed most.
  const ages = await Promise.race([measureAges(partition, clock.now()).catch(() => []), late]);
  stop();
  return [sample("holdfast_waiting_invocations", attemptsWaiting, "attempt-limit"), ...counts, ...ages];
}

async function measureAges(partition: Partition, now: number): Promise<readonly Sample[]> {
  const samples: Sample[] = [];
  for (const { reason, status } of REASONS) {
    // One that is scheduled is not late.
    if (status === "scheduled") continue;
    const since = partition.meters.count(status) === 0 ? now : await oldestIn(partition, status, now);
    samples.push(sample("holdfast_oldest_waiting_seconds", Math.max(0, now - since) / 1_000, reason));
  }
  return samples;
}

/** Time from which the oldest invocation with this status waits. One that the store does not have yet is as good as new. */
async function oldestIn(
  { tables, store }: Partition,
  status: InvocationStatus,
  now: number,
): Promise<number> {
  let oldest = now;
  const query = { status: [status], order: "oldest", limit: OLDEST_SEEN } as const;
  for (const { id } of await store.searchInvocations(query)) {
    const row = tables.invocations.get(id);
    if (row?.status === status) oldest = Math.min(oldest, acceptedAt(row));
  }
  return oldest;
}

/** The counts are in the tables, so a time that was missed before the first look at a new process is seen too. */
export function measureSchedules({ schedules: { totals } }: Tables): Sample[] {
  return [
    sample("holdfast_schedules", totals.schedules),
    ...(["ran", "skipped", "missed"] as const).map((outcome) =>
      sample("holdfast_schedule_times_total", totals[outcome], outcome),
    ),
    sample("holdfast_schedule_missed_time_seconds", totals.lastMissedAt / 1_000),
  ];
}

export function measureRules(tables: Tables): Sample[] {
  const rules = [...tables.limitRules.values()].filter(({ disabled }) => !disabled);
  const ofHandlers = rules.filter(({ pattern }) => pattern.startsWith(HANDLER_RULE)).slice(0, RULES_MAX);
  return [
    sample("holdfast_pauses", rules.filter(({ concurrency }) => concurrency === 0).length),
    ...ofHandlers.flatMap(({ pattern }) => {
      const row = tables.buckets.get(bucketOfRule(pattern));
      return (["running", "waiting"] as const).map((state) =>
        sample("holdfast_rule_invocations", row?.[state] ?? 0, shownPattern(pattern), state),
      );
    }),
  ];
}

/** Only deployments that new or unfinished invocations need: old ones may have been switched off. */
export function measureDeployments(tables: Tables, unreachable: ReadonlySet<string>): Sample[] {
  const newest = new Set([...tables.services.values()].map(({ deployment }) => deployment));
  const needed = [...tables.deployments.loaded()].flatMap(([, row]) =>
    row !== undefined && (row.live > 0 || newest.has(row.id)) ? [row] : [],
  );
  const blocked = needed.filter(({ id }) => unreachable.has(id));
  const reached = needed.filter(({ id }) => !unreachable.has(id));
  const shown = [...blocked, ...reached].map((row) => ({ row, value: Number(!unreachable.has(row.id)) }));
  const others = shown.splice(DEPLOYMENTS_MAX);
  return [
    sample(
      "holdfast_blocked_invocations",
      blocked.reduce((sum, { live }) => sum + live, 0),
    ),
    ...shown.map(({ row, value }) => sample("holdfast_deployment_reachable", value, row.id, hostOf(row))),
    // Unreachable ones come first, so the first of the others tells if there are more.
    ...others.slice(0, 1).map(({ value }) => sample("holdfast_deployment_reachable", value, OTHER, OTHER)),
  ];
}

/** Without path and credentials: metrics are seen by more people than the admin API. */
function hostOf({ url }: Readonly<DeploymentRow>): string {
  return url.startsWith(IN_PROCESS_SCHEME) ? "in-process" : (URL.parse(url)?.host ?? "");
}

/** `directory`: that of the data. */
export async function measureDisk(directory: string): Promise<Sample[]> {
  const use = await diskUse(directory);
  if (use === undefined) return [];
  return [
    sample("holdfast_disk_free_bytes", use.freeBytes),
    sample("holdfast_disk_size_bytes", use.totalBytes),
    sample("holdfast_log_size_bytes", use.logBytes),
    sample("holdfast_store_size_bytes", use.usedBytes - use.logBytes),
  ];
}
