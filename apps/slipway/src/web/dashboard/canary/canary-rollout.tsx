/** Shows a canary rollout: its state, its share of traffic, and its steps with their evidence. */
import {
  Badge,
  DetailList,
  formatElapsed,
  formatTime,
  hrefTo,
  Section,
  LabelLink,
  SafeText,
  formatCount,
  type BadgeState,
  type DetailRow,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { failureRatesText, type VersionTraffic } from "../../../model/canary-traffic-stats.ts";
import type { CanaryVerdict } from "../../../model/canary-verdict.ts";
import type { CanaryByRegion } from "../../../model/canary.ts";
import type { CanaryStepView, CanaryReport } from "../../../operations/canary-view.ts";
import type { EnvironmentViewProps } from "../session/session.ts";
import { useCanaryControls } from "./canary-actions.tsx";

const VERDICTS: Readonly<Record<CanaryVerdict, BadgeState>> = {
  healthy: { word: "Healthy", mark: "done" },
  unhealthy: { word: "Unhealthy", mark: "fail" },
  "not-enough-data": { word: "Not enough data", mark: "wait" },
};

const milliseconds = (ms: number | undefined): string => (ms === undefined ? "–" : `${ms} ms`);

const ROWS: readonly (readonly [name: string, value: (version: VersionTraffic) => string])[] = [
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
const STATES: Readonly<Record<CanaryReport["state"], BadgeState>> = {
  pending: { word: "Pending", mark: "wait" },
  running: { word: "Running", mark: "run" },
  paused: { word: "Paused", mark: "pause" },
  waiting: { word: "Waiting for data", mark: "warn" },
  passed: { word: "Passed", mark: "done" },
  promoted: { word: "Promoted", mark: "done" },
  "rolled-back": { word: "Rolled back", mark: "fail" },
  aborted: { word: "Aborted", mark: "cancelled" },
  interrupted: { word: "Interrupted", mark: "cancelled" },
  skipped: { word: "Skipped", mark: "note" },
};
const NOT_RUN: BadgeState = { word: "Not run", mark: "stopped" };
const NO_VERDICT: BadgeState = { word: "No verdict", mark: "warn" };
const SECOND_MS = 1_000;

/** Shows the running rollout of an environment, or the rollout of its newest deployment if that was rolled back. */
export function EnvironmentCanaryPanel({ project, environment }: EnvironmentViewProps): JSX.Element {
  const latest = environment.latest?.canary;
  const canary = environment.canary ?? (latest?.state === "rolled-back" ? latest : undefined);
  return <CanaryPanel project={project} environment={environment} canary={canary} hasLink />;
}

type RolloutProps = EnvironmentViewProps & {
  readonly canary: CanaryReport | undefined;
  readonly hasLink?: boolean;
};

export function CanaryPanel({ project, environment, canary, hasLink = false }: RolloutProps): JSX.Element {
  const { buttons, dialog } = useCanaryControls(project, environment, canary?.deployment);
  return (
    <>
      {canary !== undefined && (
        <Section title="Canary rollout" note={<Badge {...STATES[canary.state]} />} actions={buttons}>
          <div class="canary">
            <p>
              <SafeText>{canary.summary}</SafeText>
            </p>
            {canary.steps.length > 0 && <DetailList rows={listDetails(canary, hasLink)} />}
            <ol class="lines" aria-label="Canary steps">
              {canary.steps.map((step, index) => (
                <Step key={`${canary.deployment} ${index}`} step={step} rollout={canary.state} />
              ))}
            </ol>
          </div>
        </Section>
      )}
      {dialog}
    </>
  );
}

function listDetails(canary: CanaryReport, hasLink: boolean): readonly DetailRow[] {
  const { deployment, baseline, percent, steps, deadline, beforeRelease } = canary;
  const link = (id: string): JSX.Element => <LabelLink href={hrefTo(["deployments", id])} text={id} />;
  const history =
    beforeRelease?.requests === 0 ? "No requests" : beforeRelease && failureRatesText(beforeRelease);
  const versions: readonly DetailRow[] = [
    ["Canary", hasLink ? link(deployment) : undefined],
    ["Compared with", baseline && link(baseline)],
    ["Before the release command", history],
  ];
  if (!steps.some(({ status }) => status === "running")) return versions;
  const shares = new Map(Object.entries(percent));
  const regions = [...new Set(steps.map(({ region }) => region))];
  const leftMs = steps.reduce((sum, step) => sum + remainingMs(step), 0);
  return [
    ...versions,
    ...regions.map((region): DetailRow => [`Canary traffic in ${region}`, `${shares.get(region) ?? 0}%`]),
    ["Time left", leftMs === 0 ? undefined : `At least ${formatElapsed(leftMs)}`],
    ["Step deadline", canary.state === "waiting" ? deadline && deadlineText(deadline) : undefined],
  ];
}

function deadlineText({ at, result }: NonNullable<CanaryReport["deadline"]>): string {
  const outcome = result === "rollback" ? "the canary is rolled back" : "the rollout continues";
  return `${formatTime(at, Date.now())}. If nothing changes, ${outcome} then.`;
}

/** The time is not counted down in the browser, because a step advances only while the canary receives requests. */
function remainingMs({ durationMs, measuredMs }: CanaryStepView): number {
  return Math.ceil(Math.max(0, durationMs - measuredMs) / SECOND_MS) * SECOND_MS;
}

type StepProps = { readonly step: CanaryStepView; readonly rollout: CanaryReport["state"] };

function Step({ step, rollout }: StepProps): JSX.Element {
  const { region, percent, durationMs, status, evidence } = step;
  const isCurrent = status === "running" || status === "ended";
  const canRun = ["pending", "running", "paused", "waiting"].includes(rollout);
  const state = isCurrent
    ? STATES[rollout]
    : status === "passed"
      ? STATES.passed
      : canRun
        ? STATES.pending
        : NOT_RUN;
  const leftMs = status === "running" ? remainingMs(step) : 0;
  return (
    <li>
      <span>
        <b>
          {percent}% in <SafeText>{region}</SafeText>
        </b>{" "}
        <small>
          for {formatElapsed(durationMs)}
          {leftMs > 0 && `, ${formatElapsed(leftMs)} left`}
        </small>
      </span>
      <Badge {...(step.isInconclusive ? NO_VERDICT : state)} />
      {evidence.length > 0 && (
        <details open={isCurrent}>
          <summary>Evidence</summary>
          <div>
            {evidence.map((each) => (
              <CanaryEvidence key={each.region} evidence={each} />
            ))}
          </div>
        </details>
      )}
    </li>
  );
}

function CanaryEvidence({ evidence }: { readonly evidence: CanaryByRegion }): JSX.Element {
  const { region, verdict, reason, live, canary } = evidence;
  return (
    <div class="canary-evidence">
      <table>
        <caption>
          <SafeText>{region}</SafeText> <Badge {...VERDICTS[verdict]} />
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
