/** Shows the measurements of the live version and the canary side by side. */
import { Badge, UserText, formatCount, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import type { VersionStats } from "../../../model/canary-evidence.ts";
import type { CanaryVerdict } from "../../../model/canary-verdict.ts";
import type { RegionComparison } from "../../../model/canary.ts";

const VERDICTS: Readonly<Record<CanaryVerdict, BadgeState>> = {
  healthy: { word: "Healthy", mark: "done" },
  unhealthy: { word: "Unhealthy", mark: "fail" },
  "not-enough-data": { word: "Not enough data", mark: "wait" },
};

const milliseconds = (ms: number | undefined): string => (ms === undefined ? "–" : `${ms} ms`);

const ROWS: readonly (readonly [name: string, value: (version: VersionStats) => string])[] = [
  ["Requests", ({ requests }) => formatCount(requests)],
  ["Server errors", (version) => `${formatCount(version.serverErrors)} (${version.serverErrorPercent}%)`],
  ["Client errors", (version) => `${formatCount(version.clientErrors)} (${version.clientErrorPercent}%)`],
  [
    "Incomplete responses",
    ({ incomplete, incompletePercent }) =>
      incomplete === undefined ? "–" : `${formatCount(incomplete)} (${incompletePercent}%)`,
  ],
  ["Requests not compared", ({ excluded = 0 }) => formatCount(excluded)],
  ["Latency p50", ({ latency }) => milliseconds(latency?.p50)],
  ["Latency p90", ({ latency }) => milliseconds(latency?.p90)],
  ["Latency p99", ({ latency }) => milliseconds(latency?.p99)],
];

export function CanaryEvidence({ evidence }: { readonly evidence: RegionComparison }): JSX.Element {
  const { region, verdict, reason, live, canary } = evidence;
  return (
    <div class="canary-evidence">
      <table>
        <caption>
          <UserText>{region}</UserText> <Badge {...VERDICTS[verdict]} />
        </caption>
        <thead>
          <tr>
            <th scope="col">Metric</th>
            <th scope="col">Live</th>
            <th scope="col">Canary</th>
          </tr>
        </thead>
        <tbody>
          {ROWS.map(([name, value]) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>{value(live)}</td>
              <td>{value(canary)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="soft">{reason}</p>
    </div>
  );
}
