import { ratioPercent } from "./proportion-statistics.ts";
import { latencyPercentile, timedRequestCounts, type TrafficCounts } from "./traffic-counts.ts";

/** Covers all requests, including the excluded ones. Rollouts of earlier Slipway versions lack the optional counts. */
export interface VersionTraffic {
  readonly requests: number;
  readonly serverErrors: number;
  readonly clientErrors: number;
  /** Response bodies that hung or that the client left, and WebSockets that the instance dropped. */
  readonly incomplete?: number;
  /** From 0 to 100. */
  readonly serverErrorPercent: number;
  readonly clientErrorPercent: number;
  readonly incompletePercent?: number;
  /** The requests that the comparison leaves out, so that a single client cannot decide it. */
  readonly excluded?: number;
  /** Latency percentiles in milliseconds. Absent if no latency has been measured. */
  readonly latency?: { readonly p50: number; readonly p90: number; readonly p99: number };
}

export function toVersionTraffic(counts: TrafficCounts): VersionTraffic {
  const { requests, incomplete = 0, excluded } = counts;
  return {
    ...toBasicCanaryStats(counts),
    incomplete,
    incompletePercent: ratioPercent({ count: incomplete, of: requests }),
    excluded: excluded?.requests ?? 0,
  };
}

export function toBasicCanaryStats(counts: TrafficCounts): VersionTraffic {
  const { requests, serverErrors, clientErrors } = counts;
  const measured = timedRequestCounts(counts);
  return {
    requests,
    serverErrors,
    clientErrors,
    serverErrorPercent: ratioPercent({ count: serverErrors, of: requests }),
    clientErrorPercent: ratioPercent({ count: clientErrors, of: requests }),
    ...(measured.requests > 0 && {
      latency: {
        p50: latencyPercentile(measured, 50),
        p90: latencyPercentile(measured, 90),
        p99: latencyPercentile(measured, 99),
      },
    }),
  };
}

/** Formats a version's failure rates. Adds the rates of `live` in parentheses, if given. */
export function failureRatesText(version: VersionTraffic, live?: VersionTraffic): string {
  const rates = [
    ["serverErrorPercent", "server errors"],
    ["clientErrorPercent", "client errors"],
    ["incompletePercent", "incomplete"],
  ] as const;
  return rates
    .filter(([field]) => version[field] !== undefined)
    .map(([field, name]) => `${version[field]}% ${name}${live ? ` (live: ${live[field]}%)` : ""}`)
    .join(", ");
}
