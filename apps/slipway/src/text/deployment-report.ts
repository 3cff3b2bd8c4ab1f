import { shellQuote, escapeLine } from "@holdfast/ui/text";

import type { DeploymentAction } from "../model/allowed-actions.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import type { EnvironmentPlan } from "../model/environment-plan.ts";
import { formatInstanceFailure } from "../model/instance-failure.ts";
import { workerLabel } from "../model/workers.ts";
import type { CanaryView } from "../operations/canary-view.ts";
import type { DeploymentDetail, DeploymentView } from "../operations/views.ts";
import { canaryLines, deadlineText } from "./canary-report.ts";
import { formatElapsed, formatRelative } from "./format-time.ts";
import { planRows } from "./plan-report.ts";
import type { TextStyle } from "./printable.ts";
import { activeSteps } from "./progress-view.ts";
import { formatCommand, formatMessage, sourceText, workersText, type CliInvocation } from "./report.ts";
import { releaseBlocker, waitingReason } from "./wait-reasons.ts";

const NAME_WIDTH = 15;

const ACTIONS: Readonly<
  Record<DeploymentAction, (detail: DeploymentDetail) => readonly [what: string, command: string]>
> = {
  cancel: ({ id }) => ["cancel", `cancel ${id}`],
  promote: ({ id }) => ["promote", `promote ${id}`],
  rollback: ({ project, environment }) => ["roll back", `rollback ${project}${environmentFlag(environment)}`],
  stop: ({ id }) => ["stop", `stop ${id}`],
  wake: ({ id }) => ["start", `wake ${id}`],
  redeploy: ({ id }) => ["redeploy", `redeploy ${id}`],
};

export interface ReportContext {
  readonly words: CliInvocation;
  readonly now: number;
  readonly url: string;
  /** The rollout of another deployment that shares the traffic with this one. */
  readonly rollout?: CanaryView | undefined;
  readonly plan?: EnvironmentPlan | undefined;
}

/** Describes a deployment: its steps, why it has not finished, and the available actions. */
export function describeDeployment(
  detail: DeploymentDetail,
  { words, now, url, rollout, plan }: ReportContext,
  style: TextStyle,
): string {
  const { bold, dim } = style;
  const { id, number, project, environment, failure, actor, trigger, createdAt, canary } = detail;
  const row = (name: string, text: string): string => `  ${dim(name.padEnd(NAME_WIDTH))}  ${text}`;
  const commandRow = (name: string, command: string): string => row(name, formatCommand(words, command));
  const blocker = releaseBlocker(detail);
  const fields: readonly (readonly [string, string | undefined])[] = [
    ["status", statusText(detail, now)],
    ["reason", failure && [failure.message, failure.hint].join(failure.message.includes("\n") ? "\n" : " ")],
    ...(detail.notes ?? []).map((note) => ["note", note] as const),
    ["files", detail.filesWarning],
    ["canary", failure === undefined ? canary?.summary : undefined],
    ["deadline", canary?.state === "waiting" ? deadlineText(canary, now) : undefined],
    ["rollout", rollout && `${rollout.deployment}: ${rollout.summary}`],
    ...planRows(plan).slice(1), // The first row names this deployment.
    ["address", detail.isLive ? url : undefined],
    ["workers", detail.workers === undefined ? undefined : workersText(detail)],
    ["source", sourceText(detail.source)],
    ["image", detail.image],
    ["created", `${formatRelative(createdAt, now)} by ${actor} (${trigger})`],
  ];
  return [
    `${bold(id)}: deployment #${number} of ${project}${environment === PRODUCTION ? "" : `, ${environment}`}`,
    "",
    ...fields.flatMap(([name, value]) => (value === undefined ? [] : [row(name, formatMessage(value))])),
    ...(failure?.lines ?? []).map((line) => `  ${" ".repeat(NAME_WIDTH)}  ${dim("│")} ${escapeLine(line)}`),
    ...stepLines(detail, now, style),
    ...(canary === undefined || canary.steps.length === 0 ? [] : ["", ...canaryLines(canary, style)]),
    ...instanceLines(detail, now, style),
    "",
    ...(blocker === undefined ? [] : [commandRow("cancel blocker", `cancel ${blocker}`)]),
    ...(canary?.actions ?? []).map((action) => commandRow(`${action} canary`, `canary ${action} ${id}`)),
    ...detail.actions.map((action) => commandRow(...ACTIONS[action](detail))),
    commandRow("view logs", `logs ${id}`),
  ].join("\n");
}

/** Describes the state of a live deployment, which is not necessarily running. */
export function formatLiveState(view: DeploymentView): string | undefined {
  const { isLive, awaited, isDown, unwell, status } = view;
  if (!isLive) return undefined;
  if (awaited !== undefined) return `live, but requests are waiting for ${awaited}`;
  if (unwell !== undefined) return `live, but ${formatInstanceFailure(unwell)}`;
  if (isDown === true) return "live, but no instance is responding";
  return status === "ready" ? "live" : `live (${status})`;
}

function statusText(detail: DeploymentDetail, now: number): string {
  const live = formatLiveState(detail);
  if (live !== undefined) return live;
  const active = activeSteps(detail).map(
    ({ name, begunAt }) => `${name} for ${formatElapsed(now - begunAt)}`,
  );
  const reason =
    detail.trouble === undefined && active.length > 0 ? active.join(", ") : waitingReason(detail, now);
  return reason === undefined ? detail.status : `${detail.status}: ${reason}`;
}

function stepLines(
  detail: DeploymentDetail,
  now: number,
  { green, red, cyan, dim }: TextStyle,
): readonly string[] {
  const active = activeSteps(detail);
  const mark = { done: green("✓"), failed: red("✗"), begun: cyan("…") };
  return [
    "",
    ...detail.steps
      .filter((step) => step.status !== "begun" || active.includes(step))
      // A step may fail dozens of times with the same message while it is waiting. Show only the last attempt, whose label
      // includes the attempt number.
      .filter(({ name, status, note }, index, all) => {
        const next = all[index + 1];
        return status !== "failed" || next?.status !== status || next.name !== name || next.note !== note;
      })
      .map((step) => {
        const time = formatElapsed((step.endedAt ?? now) - step.begunAt).padStart(9);
        const name =
          step.status === "failed" && step.attempt > 1 ? `${step.name} (${step.attempt})` : step.name;
        return `  ${mark[step.status]} ${name.padEnd(NAME_WIDTH)}${time}   ${dim(formatMessage(step.note ?? ""))}`.trimEnd();
      }),
  ];
}

function instanceLines(detail: DeploymentDetail, now: number, { dim }: TextStyle): readonly string[] {
  const instances = [detail, ...(detail.workers ?? [])].flatMap((each) => each.instances);
  if (instances.length === 0) return [];
  return [
    "",
    ...instances.flatMap(({ region, worker, index, status, address, restarts, lastExit }) => {
      const where = address === undefined ? "" : `http://${address.host}:${address.port}`;
      const name = worker === undefined ? region : workerLabel(worker, index);
      // Workers have no health check.
      const state = worker !== undefined && status === "healthy" ? "running" : status;
      const line = `  ${dim(name.padEnd(NAME_WIDTH))}  ${state.padEnd(10)} ${where}`.trimEnd();
      if (lastExit === undefined) return [line];
      const indent = `  ${" ".repeat(NAME_WIDTH)}  `;
      const ended = `${formatRelative(lastExit.at, now)}: ${lastExit.reason}. Restarts: ${restarts}`;
      const lines = lastExit.lastLines.map((each) => `${indent}${dim("│")} ${escapeLine(each)}`);
      return [line, `${indent}${escapeLine(ended)}`, ...lines];
    }),
  ];
}

export function environmentFlag(environment: string): string {
  return environment === PRODUCTION ? "" : ` --env ${shellQuote(environment)}`;
}
