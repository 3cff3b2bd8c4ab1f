/** Compares a canary with the live version. docs/slipway/canary-analysis.md describes the rules and their error rates. */

import {
  canaryChecks,
  CANARY_LATENCY_CHECK_NAME,
  formatRequestShare,
  canaryWebSocketChecks,
  type CanaryCheck,
  type CanaryTolerances,
} from "./canary-checks.ts";
import { toVersionTraffic, type VersionTraffic } from "./canary-traffic-stats.ts";
import {
  klDivergence,
  logLikelihoodRatio,
  shareIncrease,
  type RequestRatio,
} from "./proportion-statistics.ts";
import { failingClientCount, canaryCounts, type TrafficCounts } from "./traffic-counts.ts";

export interface CanaryLimits {
  /** How far the canary's server error rate may exceed the live version's, in percentage points. Must be positive. */
  readonly errorIncrease: number;
  /** The same for client errors. Default: twice `errorIncrease`, but at most `CLIENT_ERROR_INCREASE`. */
  readonly clientErrorIncrease: number;
  /** How many times as long as the live version the canary may take to respond. At least 1. */
  readonly latencyFactor: number;
  /** The number of requests that each version needs before the canary can be healthy. */
  readonly minRequests: number;
}

export type CanaryVerdict = "healthy" | "unhealthy" | "not-enough-data";

export interface CanaryComparison {
  readonly verdict: CanaryVerdict;
  /** The explanation of the verdict, in complete sentences. */
  readonly reason: string;
  readonly live: VersionTraffic;
  readonly canary: VersionTraffic;
}

/** What is known about a step besides the counts of the two versions. */
export interface CanaryComparisonContext {
  /** The canary's share of the clients, from 0 to 100. */
  readonly percent?: number;
  /** The requests of the whole environment before the release command, and in this step. */
  readonly release?: { readonly before: TrafficCounts; readonly after: TrafficCounts } | undefined;
}

/** A sign of harm. It causes a rollback if it is proven, and otherwise keeps the step from passing. */
interface Concern {
  readonly isProven: boolean;
  readonly finding: string;
}

const DEFAULTS = { errorIncrease: 1, latencyFactor: 1.5, minRequests: 100 } as const;
/**
 * The log-likelihood ratio that proves an increase above a limit. Chance reaches it in at most e^-10 of single comparisons,
 * which leaves room for the repeated comparisons of a step.
 */
const PROOF_OF_HARM = 10;
/** The log-likelihood ratio that rules out an increase of twice a limit. It corresponds to a confidence of 99%. */
const PROOF_OF_HEALTH = 3;
/** The log-likelihood ratio that raises a concern. Chance reaches it in about 1 of 400 single comparisons. */
const SUSPICION = 4;
/** The highest default tolerance for client errors, in percentage points. Also the lowest against an earlier period. */
const CLIENT_ERROR_INCREASE = 10;
/** The traffic of an earlier period differs, so its latency is compared with this multiple of `latencyFactor`. */
const EARLIER_LATENCY = 2;
/** The number of bad requests that a single stall or a single client can explain at any traffic level. */
const BURST_REQUESTS = 10;
/** The part of a step in which latency is not measured. */
const WARM_UP = 0.1;

/**
 * Returns the part of newly arrived counts that the comparison uses. Apply it to both versions before adding up their counts.
 * A histogram has no times, so it cannot distinguish a cold start from a slow tail later.
 */
export function comparableTrafficCounts(counts: TrafficCounts, progress: number): TrafficCounts {
  if (progress >= WARM_UP) return counts;
  const { excluded } = counts;
  return { ...counts, latency: [], ...(excluded && { excluded: { ...excluded, latency: [] } }) };
}

/** Returns the number of compared requests that the canary needs to be healthy if no request fails. */
export function minCanaryRequests(limits: Partial<CanaryLimits>): number {
  const { serverErrors, clientErrors } = toTolerances(limits);
  const forProof = Math.ceil(PROOF_OF_HEALTH / (2 * Math.min(serverErrors, clientErrors)));
  return Math.max(limits.minRequests ?? DEFAULTS.minRequests, forProof);
}

function toTolerances({
  errorIncrease = DEFAULTS.errorIncrease,
  clientErrorIncrease = Math.min(2 * errorIncrease, CLIENT_ERROR_INCREASE),
  latencyFactor = DEFAULTS.latencyFactor,
}: Partial<CanaryLimits>): CanaryTolerances {
  return { serverErrors: errorIncrease / 100, clientErrors: clientErrorIncrease / 100, latencyFactor };
}

/**
 * Compares the requests that both versions have received since the start of a step. The caller may repeat the comparison as
 * the counts grow and act on "unhealthy" at any time. The caller must accept "healthy" only at the end of the step.
 *
 * `progress` is the elapsed part of the step, from 0 to 1. Pass it for every comparison before the end of the step. Slow
 * requests and client errors then make the canary unhealthy only if they would exceed the limit for the whole step. Without
 * `progress`, an early comparison can mistake a short stall for a slow release.
 */
export function compareCanary(
  allLive: TrafficCounts,
  allCanary: TrafficCounts,
  limits: Partial<CanaryLimits> = {},
  progress = 1,
  { percent, release }: CanaryComparisonContext = {},
): CanaryComparison {
  const tolerances = toTolerances(limits);
  const [live, canary] = [canaryCounts(allLive), canaryCounts(allCanary)];
  const result = (verdict: CanaryVerdict, reason: string): CanaryComparison => ({
    verdict,
    reason,
    live: toVersionTraffic(allLive),
    canary: toVersionTraffic(allCanary),
  });
  const hasBoth = live.requests > 0 && canary.requests > 0;
  const checks = hasBoth ? canaryChecks(live, canary, tolerances) : [];
  const failed = checks.find((check) => hasFailed(check, progress, canary.cookieFailures));
  if (failed !== undefined) return result("unhealthy", failed.finding);
  const concerns = [
    ...canaryWebSocketChecks(live, canary, tolerances.serverErrors).flatMap(
      (check) => findConcern(check, progress) ?? [],
    ),
    ...(hasBoth && percent !== undefined
      ? clientConcerns(live, allCanary, tolerances, progress, percent)
      : []),
    ...(hasBoth && release !== undefined ? releaseConcerns(release, canary, tolerances, progress) : []),
  ];
  const proven = concerns.find(({ isProven }) => isProven);
  if (proven !== undefined) return result("unhealthy", proven.finding);
  const lack =
    lackOfRequests(allLive, allCanary, limits) ??
    lackOfProof(checks, live, canary, tolerances) ??
    concerns.map(({ finding }) => `The comparison is inconclusive. ${finding}`)[0];
  if (lack !== undefined) return result("not-enough-data", lack);
  return result("healthy", "The canary's error rates and latency are within the limits.");
}

function lackOfRequests(
  live: TrafficCounts,
  canary: TrafficCounts,
  { minRequests = DEFAULTS.minRequests }: Partial<CanaryLimits>,
): string | undefined {
  const compared = ({ requests, excluded }: TrafficCounts): number => requests - (excluded?.requests ?? 0);
  const [version, counts] = compared(canary) <= compared(live) ? ["canary", canary] : ["live version", live];
  const [fewest, needed] = [compared(counts), Math.max(minRequests, 1)];
  if (fewest >= needed) return undefined;
  const [pending, excluded] = [inFlightShare(counts).count, counts.requests - fewest];
  return [
    `The ${version} has received ${fewest} of the ${needed} required requests.`,
    ...(pending > fewest ? [`It has not responded to ${pending} more.`] : []),
    ...(excluded > 0 ? [`Another ${excluded} do not count, because they came from too few clients.`] : []),
  ].join(" ");
}

function lackOfProof(
  checks: readonly CanaryCheck[],
  live: TrafficCounts,
  canary: TrafficCounts,
  tolerances: CanaryTolerances,
): string | undefined {
  const open = checks.find((check) => !hasPassed(check));
  if (open !== undefined) return `The comparison of ${open.name} is inconclusive. ${open.finding}`;
  if (!checks.some(({ name }) => name === CANARY_LATENCY_CHECK_NAME))
    return "Latency is not measured until the canary has warmed up.";
  if (canary.serverErrors * 2 > canary.requests)
    return "Both versions fail most requests, so the comparison is inconclusive.";
  // A request that hangs is not an error until it times out, so wait for its result.
  const waiting = { live: inFlightShare(live), canary: inFlightShare(canary) };
  if (shareIncrease(waiting.live, waiting.canary) <= tolerances.serverErrors) return undefined;
  return `The canary has not responded to ${formatRequestShare(waiting.canary)} yet, and the live version to ${formatRequestShare(waiting.live)}.`;
}

/**
 * Detects a release that fails for a group of clients, whose requests the other checks mostly exclude. Each client was assigned
 * to the canary with the probability `percent`, so that is also the canary's expected share of the failing clients.
 */
function clientConcerns(
  live: TrafficCounts,
  allCanary: TrafficCounts,
  tolerances: CanaryTolerances,
  progress: number,
  percent: number,
): readonly Concern[] {
  const [atLive, atCanary] = [failingClientCount(live), failingClientCount(allCanary)];
  const share = { count: atCanary - 1, of: atCanary - 1 + atLive }; // One client never decides.
  if (share.count * 100 <= share.of * percent || share.count < 1) return [];
  const evidence = klDivergence(share, percent / 100);
  if (evidence < SUSPICION) return [];
  // The clients matter only if all their failures together exceed a limit.
  return canaryChecks(live, allCanary, tolerances)
    .filter(
      (check) =>
        check.name !== CANARY_LATENCY_CHECK_NAME &&
        shareIncrease(check.reference, check.canary) > check.limit,
    )
    .map((check) => ({
      isProven: evidence >= PROOF_OF_HARM && hasFailed(check, progress),
      finding:
        `Requests keep failing for ${atCanary} clients of the canary and for ${atLive} of the live version. ` +
        `The canary had ${check.name} in ${formatRequestShare(check.canary)}.`,
    }));
}

/**
 * Detects a release command that has harmed both versions. The whole environment must have become worse, because the canary's
 * region may always have been worse than the others. The canary must be worse too, because otherwise it is the fix.
 */
function releaseConcerns(
  { before, after }: NonNullable<CanaryComparisonContext["release"]>,
  canary: TrafficCounts,
  tolerances: CanaryTolerances,
  progress: number,
): readonly Concern[] {
  if (before.requests === 0) return [];
  const wider = {
    serverErrors: tolerances.serverErrors + before.serverErrors / before.requests,
    clientErrors: Math.max(tolerances.clientErrors, CLIENT_ERROR_INCREASE / 100),
    latencyFactor: EARLIER_LATENCY * tolerances.latencyFactor,
  };
  const concernsOf = ({ requests, clientErrors, serverErrors, cutOff = 0, latency }: TrafficCounts) => {
    const asInHistory = { requests, clientErrors, serverErrors: serverErrors - cutOff, latency };
    return canaryChecks(before, asInHistory, wider, "the live version before the release command").map(
      (check) => findConcern({ ...check, toleratesBursts: true }, progress),
    );
  };
  const overall = concernsOf(after);
  return concernsOf(canary).flatMap((own, index) => {
    const shared = overall[index];
    if (own === undefined || shared === undefined) return [];
    const finding = `The application has become worse since the release command ran. ${own.finding}`;
    return [{ isProven: own.isProven && shared.isProven, finding }];
  });
}

function findConcern(check: CanaryCheck, progress: number): Concern | undefined {
  const { reference, canary, limit, finding } = check;
  if (shareIncrease(reference, canary) <= limit || logLikelihoodRatio(limit, reference, canary) < SUSPICION)
    return undefined;
  return { isProven: hasFailed(check, progress), finding };
}

/**
 * Returns true if the increase is certainly above the limit. The first failures of a client with a cookie are compared at every
 * edge replica before the client is excluded, so they are tolerated like a burst.
 */
function hasFailed(check: CanaryCheck, progress: number, cookieFailures = 0): boolean {
  const { reference, toleratesBursts } = check;
  const tolerated = toleratesBursts ? BURST_REQUESTS : Math.min(cookieFailures, BURST_REQUESTS);
  const canary = { ...check.canary, count: check.canary.count - tolerated };
  const measuredPart = Math.min(Math.max((progress - WARM_UP) / (1 - WARM_UP), 0), 1);
  const limit = toleratesBursts ? check.limit / measuredPart : check.limit;
  return (
    shareIncrease(reference, canary) > limit && logLikelihoodRatio(limit, reference, canary) >= PROOF_OF_HARM
  );
}

/** Returns true if the measured increase is within the limit, and the true increase is certainly below twice the limit. */
function hasPassed({ reference, canary, limit }: CanaryCheck): boolean {
  return (
    shareIncrease(reference, canary) <= limit &&
    logLikelihoodRatio(2 * limit, reference, canary) >= PROOF_OF_HEALTH
  );
}

function inFlightShare({ requests, inFlight = 0 }: TrafficCounts): RequestRatio {
  const count = Math.max(0, inFlight); // The sum can be negative if a crash has lost samples.
  return { count, of: requests + count };
}
