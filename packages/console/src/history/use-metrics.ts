import type { MetricsFilter, MetricsResponse } from "@holdfast/protocol";
import { refreshIntervalMs, type ChartMarker, type TimeRange } from "@holdfast/ui";

import { useSession } from "../session/session.ts";
import { useFetch, type FetchState } from "../session/use-fetch.ts";

/** The most intervals that a chart shows. It allows ten-second intervals for the last 15 minutes. */
const CHART_POINTS = 100;

/** Fetches the history of a time range, and keeps it up to date until the range has ended. */
export function useMetrics(range: TimeRange, filter: MetricsFilter): FetchState<MetricsResponse> {
  const { admin } = useSession();
  const request = { points: CHART_POINTS, ...range, ...filter };
  const key = JSON.stringify(request);
  const response = useFetch(
    async () => ({ ...(await admin.history(request)), key }),
    [key],
    refreshIntervalMs(range),
  );
  // The previous request's data stays visible briefly, so that the charts do not flicker.
  const isOutdated = response.value?.key !== key && (response.isSlow || response.error !== undefined);
  return isOutdated ? { ...response, value: undefined } : response;
}

/** Returns one marker for each release. A release that changed several services at the same time has one marker. */
export function releaseMarkers({ releases }: MetricsResponse, namesService: boolean): readonly ChartMarker[] {
  const groups = Map.groupBy(releases, ({ at, deployment }) => `${at} ${deployment}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const { at, service, deployment, name = deployment } = first;
    const isAmbiguous = namesService && others.length === 0 && !name.includes(service);
    return [{ at, name: isAmbiguous ? `${service} ${name}` : name }];
  });
}
