/** The current status of a service, from its open incidents, its deployment and its traffic in the last 15 minutes. */
import type { ServiceInfo } from "@holdfast/client";
import type { Incident } from "@holdfast/protocol";
import { seriesTotal, type BadgeState } from "@holdfast/ui";

import { TRAFFIC_SERIES, computeCallRates } from "../history/traffic-metrics.ts";
import { useMetrics } from "../history/use-metrics.ts";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const FAILING: BadgeState = { word: "Failing", mark: "fail" };
const UNAVAILABLE: BadgeState = { word: "Unavailable", mark: "off" };
const PAUSED: BadgeState = { word: "Paused", mark: "pause" };
const DEGRADED: BadgeState = { word: "Degraded", mark: "warn" };
const HEALTHY: BadgeState = { word: "Healthy", mark: "done" };
const WAITING: BadgeState = { word: "Waiting", mark: "wait" };
/** The deployments could not be loaded. */
const UNKNOWN: BadgeState = { word: "Unknown", mark: "note" };
const IDLE: BadgeState = { word: "No traffic", mark: "idle" };

/** The statuses that need attention, most severe first. */
const PROBLEM_STATES: readonly BadgeState[] = [FAILING, UNAVAILABLE, PAUSED, DEGRADED];
/** All statuses, in the order in which they are listed. */
export const SERVICE_BADGES: readonly BadgeState[] = [...PROBLEM_STATES, UNKNOWN, WAITING, HEALTHY, IDLE];

/** The failure rate from which a service is degraded, even if the server has not opened an incident. */
const DEGRADED_FROM = 0.1;

const DEPLOYMENTS_EVERY_MS = 10_000;

/**
 * Returns a function that gives the status of a service, or undefined while the data is loading.
 *
 * @param only The name of the only service whose status is needed.
 */
export function useServiceStatuses(
  incidents: readonly Incident[] | undefined,
  only?: string,
): (service: ServiceInfo) => BadgeState | undefined {
  const { admin } = useSession();
  const { value: deployments, error } = useFetch(() => admin.deployments.list(), [], DEPLOYMENTS_EVERY_MS);
  const { value: history } = useMetrics(
    { last: "15m" },
    { by: "service", kinds: TRAFFIC_SERIES, points: 15, ...(only === undefined ? {} : { service: only }) },
  );
  const series = Map.groupBy(history?.series ?? [], ({ service }) => service);
  return (info) => {
    const { name, deployment } = info;
    if (history === undefined || incidents === undefined || (deployments ?? error) === undefined)
      return undefined;
    const problems = incidents
      .filter(({ service }) => service === name)
      .map((incident) => problemState(incident, info));
    // An incident names only one of an unreachable deployment's services.
    if (deployments?.find(({ id }) => id === deployment)?.reachability.status === "unreachable")
      problems.push(UNAVAILABLE);
    const { failureRate = 0, completed } = computeCallRates(history, series.get(name) ?? []);
    if (failureRate >= DEGRADED_FROM) problems.push(DEGRADED);
    const otherwise = seriesTotal(completed) > 0 ? HEALTHY : series.has(name) ? WAITING : IDLE;
    return (
      PROBLEM_STATES.find((state) => problems.includes(state)) ??
      (deployments === undefined ? UNKNOWN : otherwise)
    );
  };
}

function problemState(
  { kind, severity, handler }: Incident,
  { deployment, deployments }: ServiceInfo,
): BadgeState | undefined {
  if (kind === "unserved") {
    // An incident without a handler reports an unreachable deployment. New calls are unaffected if that is an older one.
    const usesOlder = deployments.some(
      ({ id, activeInvocations }) => id !== deployment && activeInvocations > 0,
    );
    return handler === undefined && !usesOlder ? UNAVAILABLE : DEGRADED;
  }
  if (kind === "pause") return PAUSED;
  if (severity === "note") return undefined;
  return kind === "failing" || kind === "rejected" ? FAILING : DEGRADED;
}
