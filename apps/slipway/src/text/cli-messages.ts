import { escapeLine } from "@holdfast/ui/text";

import { PRODUCTION } from "../model/environment-names.ts";
import { describeDeployFailure } from "../model/failure-codes.ts";
import { shortImageName } from "../model/image-name.ts";
import { failingWorkers, startingWorkers } from "../operations/follow-deployment.ts";
import type { DeploymentDetail, DeploymentView } from "../operations/views.ts";
import { canaryStepLines } from "./canary-report.ts";
import type { AnsiColors } from "./escape-for-terminal.ts";
import { formatSeconds } from "./format-time.ts";
import { deploymentLinksText } from "./link-report.ts";
import { killPidHint, stopSlipwayHint } from "./shell-hints.ts";

/** How to invoke the CLI, so that every printed command can be run as is. */
export interface CliInvocationPrefix {
  /** For example, "npm start --" or "npx slipway". */
  readonly program: string;
  /** The flags that a command needs to reach the same Slipway. */
  readonly flags: string;
}

export function formatCliCommand({ program, flags }: CliInvocationPrefix, command: string): string {
  return `${program} ${command}${flags}`;
}

/**
 * Formats a message that may list problems on separate lines. The margin keeps those lines from being mistaken for other
 * output.
 */
export function formatMultiline(message: string): string {
  return message.split("\n").map(escapeLine).join("\n    │ ");
}

export function formatCliFailure(what: string, error: unknown, style: AnsiColors): string {
  const { message, lines } = describeDeployFailure(error);
  return [`${style.red("✗")} ${style.bold(what)}: ${message}`, ...logLines(lines, style)].join("\n");
}

export interface DeployReportInfo {
  readonly words: CliInvocationPrefix;
  readonly url: string;
  /** The directory with the deployment's logs, if it is on this machine. */
  readonly logs: string | undefined;
  /** Output that is on screen directly above the report. The report does not repeat it. */
  readonly above: readonly string[];
}

/** Reports a deployment's outcome, the reason, and a suggested command. */
export function deployReport(detail: DeploymentDetail, info: DeployReportInfo, style: AnsiColors): string {
  const { id, number, status, createdAt, liveAt, environment, project, failure } = detail;
  const { bold, dim, green, red } = style;
  const command = (text: string): string => formatCliCommand(info.words, text);
  const name = environment === PRODUCTION ? project : `${project} (${environment})`;
  if (detail.isLive) {
    const time = liveAt === undefined ? "" : ` after ${formatSeconds(liveAt - createdAt)}`;
    const links = deploymentLinksText(detail, command);
    return [
      `${green("●")} ${bold(name)} is live: ${bold(info.url)}`,
      `    ${dim(`${id}, deployment #${number}${time}`)}`,
      ...(detail.workers === undefined ? [] : [`    ${dim(`workers: ${workerSummaryText(detail)}`)}`]),
      ...(links === undefined ? [] : [`    links: ${links}`]),
      ...workerWarnings(detail, info.words),
      ...projectRenameWarning(detail, info.words),
    ].join("\n");
  }
  if (status === "ready" || status === "stopped") {
    const why =
      liveAt === undefined
        ? "its environment was rolled back, promoted or stopped during the deployment, or a newer canary was aborted"
        : "a newer deployment is live";
    return `${green("✓")} ${bold(id)} was built but is not live: ${why}.\n    to make it live   ${command(`promote ${id}`)}`;
  }
  const { message, lines, hint } = failure ?? { message: "", lines: [], hint: "" };
  const ending = `${bold(id)} ${status === "failed" ? "failed" : `was ${status}`}`;
  if (status !== "failed") return `${red("✗")} ${ending}: ${formatMultiline(message)}`;
  return [
    `${red("✗")} ${ending}: ${formatMultiline(message)}`,
    ...(detail.canary?.state === "rolled-back" ? canaryStepLines(detail.canary, style) : []),
    ...logLines(withoutPrinted(lines, info.above), style),
    ...(hint === "" ? [] : [`    ${hint}`]),
    ...(info.logs === undefined ? [] : [`    ${dim("logs")}    ${info.logs}`]),
    `    ${dim("more")}    ${command(detailsCommand(detail))}`,
  ].join("\n");
}

function workerWarnings(detail: DeploymentDetail, cli: CliInvocationPrefix): readonly string[] {
  return [
    ...failingWorkers(detail).flatMap(({ name, reason }) => [
      `    Warning: The worker "${name}" ${escapeLine(reason)}.`,
      "    Slipway does not roll back automatically, and does not keep the previous version of this worker running.",
      `    view logs   ${formatCliCommand(cli, `logs ${detail.id} --process ${name}`)}`,
    ]),
    ...startingWorkers(detail).map(
      ({ name }) =>
        `    Warning: The worker "${name}" has not started yet. To check it: ${formatCliCommand(cli, `status ${detail.id}`)}`,
    ),
  ];
}

export function workerSummaryText({ workers = [] }: DeploymentDetail): string {
  const counted = (count: number): string =>
    count === 0 ? ' (disabled: see "processes" in slipway.json)' : count === 1 ? "" : ` (${count})`;
  return workers.map(({ name, count }) => name + counted(count)).join(", ");
}

/** Warns that renaming an application created a separate project, which the user may not expect. */
export function projectRenameWarning(
  { earlierProject: earlier }: DeploymentDetail,
  cli: CliInvocationPrefix,
): readonly string[] {
  if (earlier === undefined) return [];
  return [
    `    This directory was previously deployed as ${earlier}. That project keeps its own traffic, files and variables.`,
    `    to delete it       ${formatCliCommand(cli, `delete ${earlier}`)}`,
    `    to keep using it   rename the application to ${earlier} and deploy again`,
  ];
}

function detailsCommand(detail: DeploymentDetail): string {
  if (hasStarted(detail)) return `logs ${detail.id}`;
  return detail.steps.some(({ name }) => name === "image")
    ? `status ${detail.id}`
    : `logs ${detail.id} --build`;
}

/** Returns whether the build or image step has succeeded. If so, the application's log is more relevant than the build log. */
function hasStarted({ steps }: DeploymentDetail): boolean {
  return steps.some(({ name, status }) => (name === "build" || name === "image") && status === "done");
}

/**
 * Omits the log lines that are already on screen. An error from earlier in the log is not on screen, so it remains, along
 * with the ellipsis that follows it.
 */
function withoutPrinted(lines: readonly string[], above: readonly string[]): readonly string[] {
  return lines.filter((line) => !above.includes(line));
}

function logLines(lines: readonly string[], { dim }: AnsiColors): readonly string[] {
  return lines.map((line) => `      ${dim("│")} ${escapeLine(line)}`);
}

export interface SlipwayWelcomeInfo {
  readonly words: CliInvocationPrefix;
  readonly dashboard: string;
  readonly pid: number;
  readonly project: string;
  readonly hasKeys: boolean;
  readonly isImagesOnly: boolean;
}

/** Returns the welcome message: the dashboard's URL and three things to try. */
export function slipwayWelcomeText(info: SlipwayWelcomeInfo, style: AnsiColors): string {
  const { words, dashboard, pid, project, hasKeys, isImagesOnly } = info;
  const { bold, dim } = style;
  const rows = [
    [
      formatCliCommand(words, isImagesOnly ? "deploy --image IMAGE" : "deploy path/to/app"),
      "deploy your own application",
    ],
    [
      formatCliCommand(words, `rollback ${project}`),
      "roll back to the previous version (after a second deployment)",
    ],
    [killPidHint(pid), "simulate a crash: Slipway resumes its work when you restart it"],
  ] as const;
  const width = Math.max(...rows.map(([command]) => command.length));
  return [
    `  ${bold("Dashboard")}  ${bold(dashboard)}`,
    "",
    `  ${bold("Try these in another terminal")}`,
    ...rows.map(([command, what]) => `    ${command.padEnd(width)}   ${dim(what)}`),
    "",
    hasKeys
      ? `  Press ${bold("d")} to redeploy, ${bold("r")} to roll back, ${bold("q")} to quit`
      : `  To quit: ${stopSlipwayHint(pid)}`,
    "",
  ].join("\n");
}

export function liveAppsTable(
  apps: readonly { readonly name: string; readonly url: string }[],
  { green, bold }: AnsiColors,
): string {
  const width = Math.max(0, ...apps.map(({ name }) => name.length));
  return apps
    .map(
      ({ name, url }) =>
        `${green("●")} ${bold(name)} is live: ${" ".repeat(width - name.length)}${bold(url)}`,
    )
    .join("\n");
}

export function deploymentTitle(
  { id, number, source }: Pick<DeploymentView, "id" | "number" | "source">,
  verb: string,
  { bold }: AnsiColors,
): string {
  return `${bold(`${verb} ${id}`)} (#${number}) from ${deploySourceText(source)}`;
}

export function deploySourceText(source: DeploymentView["source"]): string {
  switch (source.kind) {
    case "directory":
      return source.directory;
    case "upload":
      return "an upload";
    case "git":
      return `${source.branch} at ${source.commit.slice(0, 8)}`;
    case "image":
      return source.tag === undefined
        ? shortImageName(source.image)
        : `${shortImageName(source.image)}, pushed as ${source.tag}`;
    case "deployment": {
      const { deployment, original, artifactFrom } = source;
      const name = artifactFrom === undefined ? deployment : `the artifact of ${deployment}`;
      return original === undefined ? name : `${name} (${deploySourceText(original)})`;
    }
  }
}
