/** The kinds of bad requests that a canary comparison checks, and their tolerances. */

import { shareIncrease, ratioPercent, round3Digits, type RequestRatio } from "./proportion-statistics.ts";
import {
  latencyBucketUpperMs,
  latencyBucket,
  latencyPercentile,
  sumNumbers,
  timedRequestCounts,
  type TrafficCounts,
} from "./traffic-counts.ts";

/** A kind of bad request whose share must not be much higher in the canary than in the reference. */
export interface CanaryCheck {
  readonly name: string;
  readonly reference: RequestRatio;
  readonly canary: RequestRatio;
  /** The tolerated increase of the share, from 0 to 1. */
  readonly limit: number;
  /** True if a short burst of bad requests must not cause a rollback. */
  readonly toleratesBursts: boolean;
  readonly finding: string;
}

export interface CanaryTolerances {
  /** The tolerated increase in the share of server errors, from 0 to 1. */
  readonly serverErrors: number;
  readonly clientErrors: number;
  readonly latencyFactor: number;
}

type ErrorKind = "serverErrors" | "clientErrors" | "abandoned" | "cancelled" | "incomplete";

export const CANARY_LATENCY_CHECK_NAME = "latency";
/** The fraction of the reference's share that is added to the tolerance of an outcome that can also be normal. */
const GROWTH = 0.25;
/** The tolerated increase in the share of slow requests, at each percentile of the reference. */
const SLOW_LIMITS = [
  { percent: 50, limit: 0.1 },
  { percent: 90, limit: 0.05 },
  { percent: 99, limit: 0.03 },
] as const;
/** A smaller latency difference is irrelevant at any ratio. */
const IRRELEVANT_MS = 5;

/** Both counts must have at least one request. The findings refer to the reference as `referenceName`. */
export function canaryChecks(
  reference: TrafficCounts,
  canary: TrafficCounts,
  tolerances: CanaryTolerances,
  referenceName = "the live version",
): readonly CanaryCheck[] {
  const errors = (kind: ErrorKind, name: string, limit: number): CanaryCheck => {
    const shares = { reference: errorShare(reference, kind), canary: errorShare(canary, kind) };
    const finding = `The canary had ${name} in ${formatRequestShare(shares.canary)}, and ${referenceName} in ${formatRequestShare(shares.reference)}.`;
    return { name, ...shares, limit, toleratesBursts: kind !== "serverErrors", finding };
  };
  // A request that fails is often fast. If the canary fixes such requests, they can become slow or turn into client errors.
  const fixed = (kind: ErrorKind): number =>
    Math.max(0, -shareIncrease(errorShare(reference, kind), errorShare(canary, kind)));
  const interruptions = (kind: "abandoned" | "cancelled" | "incomplete", name: string): CanaryCheck => {
    const growth = (GROWTH * (reference[kind] ?? 0)) / reference.requests;
    return errors(kind, name, tolerances.serverErrors + growth + fixed("serverErrors"));
  };
  const slow = { factor: tolerances.latencyFactor, allowance: fixed("serverErrors") + fixed("clientErrors") };
  return [
    errors("serverErrors", "server errors", tolerances.serverErrors),
    errors("clientErrors", "client errors", tolerances.clientErrors + fixed("serverErrors")),
    interruptions("abandoned", "client disconnects"),
    interruptions("cancelled", "cancellations after a message"),
    interruptions("incomplete", "incomplete responses"),
    ...latencyChecks(timedRequestCounts(reference), timedRequestCounts(canary), slow, referenceName),
  ];
}

/** Compares the WebSockets on their own, because they are often too few to affect the share of all requests. */
export function canaryWebSocketChecks(
  live: TrafficCounts,
  canary: TrafficCounts,
  limit: number,
): readonly CanaryCheck[] {
  const shareOf = ({ sockets = 0, droppedSockets = 0 }: TrafficCounts): RequestRatio => ({
    count: Math.min(droppedSockets, sockets),
    of: sockets,
  });
  const shares = { reference: shareOf(live), canary: shareOf(canary) };
  if (shares.reference.of === 0 || shares.canary.of === 0) return [];
  const finding = `The canary dropped ${formatRequestShare(shares.canary, "WebSockets")}, and the live version ${formatRequestShare(shares.reference, "WebSockets")}.`;
  const growth = (GROWTH * shares.reference.count) / shares.reference.of;
  return [{ name: "dropped WebSockets", ...shares, limit: limit + growth, toleratesBursts: true, finding }];
}

/** Compares shares of slow requests instead of percentiles, because a percentile between two typical latencies is unstable. */
function latencyChecks(
  reference: TrafficCounts,
  canary: TrafficCounts,
  { factor, allowance }: { readonly factor: number; readonly allowance: number },
  referenceName: string,
): readonly CanaryCheck[] {
  if (reference.requests === 0 || canary.requests === 0) return [];
  return SLOW_LIMITS.map(({ percent, limit }) => {
    const bucket = latencyBucket(latencyPercentile(reference, percent));
    const ms = latencyBucketUpperMs(bucket);
    const canaryBucket = latencyBucket(Math.max(ms * factor, ms + IRRELEVANT_MS));
    const slow = { reference: shareAbove(reference, bucket), canary: shareAbove(canary, canaryBucket) };
    const finding =
      `The canary took more than ${round3Digits(latencyBucketUpperMs(canaryBucket))} ms for ${formatRequestShare(slow.canary)}, ` +
      `and ${referenceName} more than ${round3Digits(ms)} ms for ${formatRequestShare(slow.reference)}.`;
    return {
      name: CANARY_LATENCY_CHECK_NAME,
      ...slow,
      limit: limit + allowance,
      toleratesBursts: true,
      finding,
    };
  });
}

/** The kinds are compared separately, so that fewer errors of one kind cannot hide more errors of another. */
function errorShare(counts: TrafficCounts, kind: ErrorKind): RequestRatio {
  const count = (counts[kind] ?? 0) - (kind === "clientErrors" ? (counts.abandoned ?? 0) : 0);
  // The failure of a response body can arrive in a later period than its request.
  return { count: Math.min(count, counts.requests), of: counts.requests };
}

function shareAbove({ requests, latency }: TrafficCounts, bucket: number): RequestRatio {
  return { count: sumNumbers(latency.slice(bucket + 1)), of: requests };
}

export function formatRequestShare(share: RequestRatio, unit = "requests"): string {
  return `${share.count} of ${share.of} ${unit} (${ratioPercent(share)}%)`;
}
