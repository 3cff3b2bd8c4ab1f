import { shellQuote, escapeLine } from "@holdfast/ui/text";

import type { DeploymentAction } from "../model/allowed-actions.ts";
import { sourceWarnings } from "../model/deployment-source.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import type { EnvironmentPlan } from "../model/environment-plan.ts";
import { formatInstanceFailure } from "../model/instance-failure.ts";
import { workerLabel } from "../model/workers.ts";
import type { CanaryReport } from "../operations/canary-view.ts";
import type { DeploymentDetail, DeploymentView } from "../operations/views.ts";
import { canaryStepLines, canaryDeadlineText } from "./canary-report.ts";
import {
  formatCliCommand,
  formatMultiline,
  deploySourceText,
  workerSummaryText,
  type CliInvocationPrefix,
} from "./cli-messages.ts";
import { activeDeploySteps } from "./deploy-progress-display.ts";
import { environmentPlanRows } from "./environment-plan-report.ts";
import type { AnsiColors } from "./escape-for-terminal.ts";
import { formatSeconds, formatRelative } from "./format-time.ts";
import { deploymentLinksText } from "./link-report.ts";
import { envApplyCommand } from "./outdated-variables-report.ts";
import { blockingDeployId, deploymentWaitText } from "./wait-reasons.ts";

const NAME_WIDTH = 15;

const ACTIONS: Readonly<
  Record<DeploymentAction, (detail: DeploymentDetail) => readonly [what: string, command: string]>
> = {
  cancel: ({ id }) => ["cancel", `cancel ${id}`],
  promote: ({ id }) => ["promote", `promote ${id}`],
  rollback: ({ project, environment }) => [
    "roll back",
    `rollback ${project}${formatEnvironmentFlag(environment)}`,
  ],
  stop: ({ id }) => ["stop", `stop ${id}`],
  wake: ({ id }) => ["start", `wake ${id}`],
  redeploy: ({ id }) => ["redeploy", `redeploy ${id}`],
};

export interface DeploymentReportContext {
  readonly words: CliInvocationPrefix;
  readonly now: number;
  readonly url: string;
  /** The rollout of another deployment that shares the traffic with this one. */
  readonly rollout?: CanaryReport | undefined;
  readonly plan?: EnvironmentPlan | undefined;
}

/** Describes a deployment: its steps, why it has not finished, and the available actions. */
export function formatDeployDetail(
  detail: DeploymentDetail,
  { words, now, url, rollout, plan }: DeploymentReportContext,
  style: AnsiColors,
): string {
  const { bold, dim } = style;
  const { id, number, project, environment, failure, actor, trigger, createdAt, canary } = detail;
  const row = (name: string, text: string): string => `  ${dim(name.padEnd(NAME_WIDTH))}  ${text}`;
  const commandRow = (name: string, command: string): string => row(name, formatCliCommand(words, command));
  const blocker = blockingDeployId(detail);
  const fields: readonly (readonly [string, string | undefined])[] = [
    ["status", statusText(detail, now)],
    ["reason", failure && [failure.message, failure.hint].join(failure.message.includes("\n") ? "\n" : " ")],
    ...(detail.notes ?? []).map((note) => ["note", note] as const),
    ["files", detail.filesWarning],
    ["canary", failure === undefined ? canary?.summary : undefined],
    ["deadline", canary?.state === "waiting" ? canaryDeadlineText(canary, now) : undefined],
    ["rollout", rollout && `${rollout.deployment}: ${rollout.summary}`],
    ...environmentPlanRows(plan).slice(1), // The first row names this deployment.
    ["variables", detail.outdatedVariables && `outdated: ${detail.outdatedVariables.join(", ")}`],
    [
      "next variables",
      plan?.next && plan.outdatedVariables && `outdated: ${plan.outdatedVariables.join(", ")}`,
    ],
    ["address", detail.isLive ? url : undefined],
    ["links", deploymentLinksText(detail, (command) => formatCliCommand(words, command))],
    ["workers", detail.workers === undefined ? undefined : workerSummaryText(detail)],
    ["source", deploySourceText(detail.source)],
    ...sourceWarnings(detail.source).map((warning) => ["warning", warning] as const),
    ["image", detail.image],
    ["created", `${formatRelative(createdAt, now)} by ${actor} (${trigger})`],
  ];
  return [
    `${bold(id)}: deployment #${number} of ${project}${environment === PRODUCTION ? "" : `, ${environment}`}`,
    "",
    ...fields.flatMap(([name, value]) => (value === undefined ? [] : [row(name, formatMultiline(value))])),
    ...(failure?.lines ?? []).map((line) => `  ${" ".repeat(NAME_WIDTH)}  ${dim("│")} ${escapeLine(line)}`),
    ...stepLines(detail, now, style),
    ...(canary === undefined || canary.steps.length === 0 ? [] : ["", ...canaryStepLines(canary, style)]),
    ...instanceLines(detail, now, style),
    "",
    ...(blocker === undefined ? [] : [commandRow("cancel blocker", `cancel ${blocker}`)]),
    ...(canary?.actions ?? []).map((action) => commandRow(`${action} canary`, `canary ${action} ${id}`)),
    ...detail.actions.map((action) => commandRow(...ACTIONS[action](detail))),
    ...(detail.isLive && detail.outdatedVariables !== undefined
      ? [commandRow("apply variables", envApplyCommand(detail))]
      : []),
    commandRow("view logs", `logs ${id}`),
  ].join("\n");
}

/** Describes the state of a live deployment, which is not necessarily running. */
export function formatLiveDeploymentState(view: DeploymentView): string | undefined {
  const { isLive, awaited, isDown, unwell, status } = view;
  if (!isLive) return undefined;
  if (awaited !== undefined) return `live, but requests are waiting for ${awaited}`;
  if (unwell !== undefined) return `live, but ${formatInstanceFailure(unwell)}`;
  if (isDown === true) return "live, but no instance is responding";
  return status === "ready" ? "live" : `live (${status})`;
}

function statusText(detail: DeploymentDetail, now: number): string {
  const live = formatLiveDeploymentState(detail);
  if (live !== undefined) return live;
  const active = activeDeploySteps(detail).map(
    ({ name, begunAt }) => `${name} for ${formatSeconds(now - begunAt)}`,
  );
  const reason =
    detail.trouble === undefined && active.length > 0 ? active.join(", ") : deploymentWaitText(detail, now);
  return reason === undefined ? detail.status : `${detail.status}: ${reason}`;
}

function stepLines(
  detail: DeploymentDetail,
  now: number,
  { green, red, cyan, dim }: AnsiColors,
): readonly string[] {
  const active = activeDeploySteps(detail);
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
        const time = formatSeconds((step.endedAt ?? now) - step.begunAt).padStart(9);
        const name =
          step.status === "failed" && step.attempt > 1 ? `${step.name} (${step.attempt})` : step.name;
        return `  ${mark[step.status]} ${name.padEnd(NAME_WIDTH)}${time}   ${dim(formatMultiline(step.note ?? ""))}`.trimEnd();
      }),
  ];
}

function instanceLines(detail: DeploymentDetail, now: number, { dim }: AnsiColors): readonly string[] {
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

export function formatEnvironmentFlag(environment: string): string {
  return environment === PRODUCTION ? "" : ` --env ${shellQuote(environment)}`;
}
