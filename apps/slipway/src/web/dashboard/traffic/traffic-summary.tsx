/** A sparkline of a project's production traffic in the last 24 hours, for the list of projects. */
import {
  compactNumber,
  compactPercent,
  estimatedCounts,
  failureRateColor,
  Sparkline,
  sumValues,
  bucketPoints,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import { usePolledQuery } from "../session/session.ts";

const EVERY_MS = 60_000;
const POINTS = 50;

export function TrafficSummary({ project }: { readonly project: string }): JSX.Element {
  // All projects share one request.
  const { value } = usePolledQuery(
    "traffic",
    (api) => api.trafficOverview({ last: "24h", points: POINTS }),
    EVERY_MS,
  );
  if (value === undefined) return <div class="traffic-summary" />;
  const { points = [] } =
    value.environments.find((each) => each.project === project && each.environment === PRODUCTION) ?? {};
  const requests = bucketPoints(
    value,
    points.map((point) => [point.at, point.requests]),
  );
  const errors = bucketPoints(
    value,
    points.map((point) => [point.at, point.serverErrors]),
  );
  const total = sumValues(requests);
  const errorRate = total === 0 ? 0 : sumValues(errors) / total;
  return (
    <div class="traffic-summary">
      <Sparkline counts={estimatedCounts(value, requests)} failures={estimatedCounts(value, errors)} />
      <small>
        {compactNumber(total)} {total === 1 ? "request" : "requests"} in 24 hours
      </small>
      {total > 0 && (
        <small>
          <span class={failureRateColor(errorRate)}>{compactPercent(errorRate)} errors</span>
        </small>
      )}
    </div>
  );
}
