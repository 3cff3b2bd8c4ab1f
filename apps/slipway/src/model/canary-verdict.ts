/** Compares a canary with the live version. docs/slipway/canary-analysis.md describes the rules and their error rates. */

import { bucketEnd, bucketOf, percentile, type TrafficCounts } from "./traffic-counts.ts";

export interface CanaryLimits {
  /** How far the canary's server error rate may exceed the live version's, in percentage points. Must be positive. */
  readonly errorIncrease: number;
  /** How many times as long as the live version the canary may take to respond. At least 1. */
  readonly latencyFactor: number;
  /** The number of requests that each version needs before the canary can be healthy. */
  readonly minRequests: number;
}

export const DEFAULT_CANARY_LIMITS: CanaryLimits = { errorIncrease: 1, latencyFactor: 1.5, minRequests: 100 };

export type Verdict = "healthy" | "unhealthy" | "not-enough-data";

export interface VersionEvidence {
  readonly requests: number;
  readonly serverErrors: number;
  readonly clientErrors: number;
  /** From 0 to 100. */
  readonly serverErrorPercent: number;
  readonly clientErrorPercent: number;
  /** Latency percentiles in milliseconds. Absent if no latency has been measured. */
  readonly latency?: { readonly p50: number; readonly p90: number; readonly p99: number };
}

export interface Comparison {
  readonly verdict: Verdict;
  /** The explanation of the verdict, in complete sentences. */
  readonly reason: string;
  readonly live: VersionEvidence;
  readonly canary: VersionEvidence;
}

/** A kind of bad request whose share must not be much higher in the canary than in the live version. */
interface Check {
  readonly name: string;
  readonly live: Share;
  readonly canary: Share;
  /** The tolerated increase of the share, from 0 to 1. */
  readonly limit: number;
  /** True if a short burst of bad requests must not cause a rollback. */
  readonly toleratesBursts: boolean;
  readonly finding: string;
}

type ErrorKind = "serverErrors" | "clientErrors" | "abandoned" | "cancelled";

interface Share {
  readonly count: number;
  readonly of: number;
}

/**
 * The log-likelihood ratio that proves an increase above a limit. Chance reaches it in at most e^-10 of single comparisons,
 * which leaves room for the repeated comparisons of a step.
 */
const PROOF_OF_HARM = 10;
/** The log-likelihood ratio that rules out an increase of twice a limit. It corresponds to a confidence of 99%. */
const PROOF_OF_HEALTH = 3;
const CLIENT_ERROR_LIMIT = 0.1;
/** The fraction of the live version's share that is added to the tolerances for disconnects and cancellations. */
const CLIENT_GROWTH = 0.25;
/** The tolerated increase in the share of slow requests, at each percentile of the live version. */
const SLOW_LIMITS = [
  { percent: 50, limit: 0.1 },
  { percent: 90, limit: 0.05 },
  { percent: 99, limit: 0.03 },
] as const;
/** A smaller latency difference is irrelevant at any ratio. */
const IRRELEVANT_MS = 5;
/** The number of bad requests that a single stall can explain at any traffic level. */
const BURST_REQUESTS = 10;
/** The part of a step in which latency is not measured. */
const WARM_UP = 0.1;
const SEARCH_ROUNDS = 60;

/**
 * Returns the part of newly arrived counts that the comparison uses. Apply it to both versions before adding up their counts.
 * A histogram has no times, so it cannot distinguish a cold start from a slow tail later.
 */
export function withoutWarmUp(counts: TrafficCounts, progress: number): TrafficCounts {
  return progress < WARM_UP ? { ...counts, latency: [] } : counts;
}

/**
 * Compares the requests that both versions have received since the start of a step. The caller may repeat the comparison as
 * the counts grow and act on "unhealthy" at any time. The caller must accept "healthy" only at the end of the step.
 *
 * `progress` is the elapsed part of the step, from 0 to 1. Pass it for every comparison before the end of the step. Slow
 * requests and client errors then make the canary unhealthy only if they would exceed the limit for the whole step. Without
 * `progress`, an early comparison can mistake a short stall for a slow release.
 */
export function compareVersions(
  live: TrafficCounts,
  canary: TrafficCounts,
  limits: Partial<CanaryLimits> = {},
  progress = 1,
): Comparison {
  const {
    errorIncrease = DEFAULT_CANARY_LIMITS.errorIncrease,
    latencyFactor = DEFAULT_CANARY_LIMITS.latencyFactor,
    minRequests = DEFAULT_CANARY_LIMITS.minRequests,
  } = limits;
  const result = (verdict: Verdict, reason: string): Comparison => ({
    verdict,
    reason,
    live: evidenceOf(live),
    canary: evidenceOf(canary),
  });
  const fewest = Math.min(live.requests, canary.requests);
  const checks = fewest === 0 ? [] : checksOf(live, canary, errorIncrease, latencyFactor);
  const failed = checks.find((check) => hasFailed(check, progress));
  if (failed !== undefined) return result("unhealthy", failed.finding);
  const needed = Math.max(minRequests, 1);
  if (fewest < needed) {
    const [version, counts] = canary.requests === fewest ? ["canary", canary] : ["live version", live];
    const { count } = inFlightShare(counts);
    const pending = count > fewest ? ` It has not responded to ${count} more.` : "";
    return result(
      "not-enough-data",
      `The ${version} has received ${fewest} of the ${needed} required requests.${pending}`,
    );
  }
  const open = checks.find((check) => !hasPassed(check));
  if (open !== undefined)
    return result("not-enough-data", `The comparison of ${open.name} is inconclusive. ${open.finding}`);
  if (!checks.some(({ name }) => name === "latency"))
    return result("not-enough-data", "Latency is not measured until the canary has warmed up.");
  if (canary.serverErrors * 2 > canary.requests)
    return result("not-enough-data", "Both versions fail most requests, so the comparison is inconclusive.");
  // A request that hangs is not an error until it times out, so wait for its result.
  const waiting = { live: inFlightShare(live), canary: inFlightShare(canary) };
  if (increaseOf(waiting.live, waiting.canary) > errorIncrease / 100) {
    const finding = `The canary has not responded to ${shareText(waiting.canary)} yet, and the live version to ${shareText(waiting.live)}.`;
    return result("not-enough-data", finding);
  }
  return result("healthy", "The canary's error rates and latency are within the limits.");
}

/** Both versions must have at least one request. */
function checksOf(
  live: TrafficCounts,
  canary: TrafficCounts,
  errorIncrease: number,
  latencyFactor: number,
): readonly Check[] {
  const errors = (kind: ErrorKind, name: string): Omit<Check, "limit" | "toleratesBursts"> => {
    const [ofLive, ofCanary] = [errorShare(live, kind), errorShare(canary, kind)];
    const finding = `The canary had ${name} in ${shareText(ofCanary)}, and the live version in ${shareText(ofLive)}.`;
    return { name, live: ofLive, canary: ofCanary, finding };
  };
  // A request that fails is often fast. If the canary fixes such requests, they can become slow or turn into client errors.
  const fixed = (kind: ErrorKind): number =>
    Math.max(0, -increaseOf(errorShare(live, kind), errorShare(canary, kind)));
  const byClients = (kind: "abandoned" | "cancelled", name: string): Check => ({
    ...errors(kind, name),
    limit: errorIncrease / 100 + (CLIENT_GROWTH * (live[kind] ?? 0)) / live.requests + fixed("serverErrors"),
    toleratesBursts: true,
  });
  const fixedErrors = fixed("serverErrors") + fixed("clientErrors");
  return [
    { ...errors("serverErrors", "server errors"), limit: errorIncrease / 100, toleratesBursts: false },
    {
      ...errors("clientErrors", "client errors"),
      limit: CLIENT_ERROR_LIMIT + fixed("serverErrors"),
      toleratesBursts: true,
    },
    byClients("abandoned", "client disconnects"),
    byClients("cancelled", "cancellations after a message"),
    ...latencyChecks(timed(live), timed(canary), latencyFactor, fixedErrors),
  ];
}

/** Compares shares of slow requests instead of percentiles, because a percentile between two typical latencies is unstable. */
function latencyChecks(
  live: TrafficCounts,
  canary: TrafficCounts,
  factor: number,
  allowance: number,
): readonly Check[] {
  if (live.requests === 0 || canary.requests === 0) return [];
  return SLOW_LIMITS.map(({ percent, limit }) => {
    const liveBucket = bucketOf(percentile(live, percent));
    const liveMs = bucketEnd(liveBucket);
    const canaryBucket = bucketOf(Math.max(liveMs * factor, liveMs + IRRELEVANT_MS));
    const slow = { live: shareAbove(live, liveBucket), canary: shareAbove(canary, canaryBucket) };
    const finding =
      `The canary took more than ${rounded(bucketEnd(canaryBucket))} ms for ${shareText(slow.canary)}. ` +
      `The live version took more than ${rounded(liveMs)} ms for ${shareText(slow.live)}.`;
    return { name: "latency", ...slow, limit: limit + allowance, toleratesBursts: true, finding };
  });
}

/** Returns true if the increase is certainly above the limit. */
function hasFailed(check: Check, progress: number): boolean {
  const { live, toleratesBursts } = check;
  const canary = { ...check.canary, count: check.canary.count - (toleratesBursts ? BURST_REQUESTS : 0) };
  const measuredPart = Math.min(Math.max((progress - WARM_UP) / (1 - WARM_UP), 0), 1);
  const limit = toleratesBursts ? check.limit / measuredPart : check.limit;
  return increaseOf(live, canary) > limit && evidenceAgainst(limit, live, canary) >= PROOF_OF_HARM;
}

/** Returns true if the measured increase is within the limit, and the true increase is certainly below twice the limit. */
function hasPassed({ live, canary, limit }: Check): boolean {
  return increaseOf(live, canary) <= limit && evidenceAgainst(2 * limit, live, canary) >= PROOF_OF_HEALTH;
}

function increaseOf(live: Share, canary: Share): number {
  return canary.count / canary.of - live.count / live.of;
}

/**
 * Returns the log-likelihood ratio against the hypothesis that the canary's true share exceeds the live version's by exactly
 * `increase`. Unlike a normal approximation, the ratio remains valid for small counts.
 */
function evidenceAgainst(increase: number, live: Share, canary: Share): number {
  if (increase >= 1) return Infinity;
  const ratioAt = (share: number): number => divergence(live, share) + divergence(canary, share + increase);
  // The ratio is convex in the live version's true share, so a ternary search finds the share that fits the hypothesis best.
  let [low, high] = [0, 1 - increase];
  for (let round = 0; round < SEARCH_ROUNDS; round++) {
    const third = (high - low) / 3;
    if (ratioAt(low + third) < ratioAt(high - third)) high -= third;
    else low += third;
  }
  return ratioAt((low + high) / 2);
}

/** Returns the log-likelihood ratio of the measured share against the true share `expected`. */
function divergence({ count, of }: Share, expected: number): number {
  const term = (seen: number, share: number): number => (seen === 0 ? 0 : seen * Math.log(seen / of / share));
  return term(count, expected) + term(of - count, 1 - expected);
}

/** The kinds do not overlap, so that fewer errors of one kind cannot hide more errors of another. */
function errorShare(counts: TrafficCounts, kind: ErrorKind): Share {
  const { requests, serverErrors, clientErrors, abandoned = 0, cancelled = 0 } = counts;
  const count = { serverErrors, clientErrors: clientErrors - abandoned, abandoned, cancelled }[kind];
  // The error of an incomplete response can arrive in a later period than its request.
  return { count: Math.min(count, requests), of: requests };
}

function inFlightShare({ requests, inFlight = 0 }: TrafficCounts): Share {
  const count = Math.max(0, inFlight); // The sum can be negative if a crash has lost samples.
  return { count, of: requests + count };
}

function shareAbove({ requests, latency }: TrafficCounts, bucket: number): Share {
  return { count: sumOf(latency.slice(bucket + 1)), of: requests };
}

/** Returns the counts with only the requests whose latency was measured. See `withoutWarmUp`. */
function timed(counts: TrafficCounts): TrafficCounts {
  return { ...counts, requests: sumOf(counts.latency) };
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}

function evidenceOf(counts: TrafficCounts): VersionEvidence {
  const { requests, serverErrors, clientErrors } = counts;
  const measured = timed(counts);
  return {
    requests,
    serverErrors,
    clientErrors,
    serverErrorPercent: percentOf({ count: serverErrors, of: requests }),
    clientErrorPercent: percentOf({ count: clientErrors, of: requests }),
    ...(measured.requests > 0 && {
      latency: {
        p50: percentile(measured, 50),
        p90: percentile(measured, 90),
        p99: percentile(measured, 99),
      },
    }),
  };
}

function shareText(share: Share): string {
  return `${share.count} of ${share.of} requests (${percentOf(share)}%)`;
}

function percentOf({ count, of }: Share): number {
  return of === 0 ? 0 : rounded((100 * count) / of);
}

function rounded(value: number): number {
  return Number(value.toPrecision(3));
}
