/** Applies one action to one invocation, to several, or to all that match a filter. */
import type { Client } from "@holdfast/client";
import {
  callActionFields,
  callActionInfo,
  capitalize,
  readRestartTable,
  RESTART_CHOICE_LISTS,
  escapeLine,
  type BulkRequest,
  type InvocationAction,
  type InvocationActionRequest,
  type InvocationActionResponse,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { yesFlag, mutationFlags, type CliOptionSpecs, type OptionValues } from "../command.ts";
import { errorReportLines, toErrorReport } from "../error-report.ts";
import { ExitCode } from "../exit-code.ts";
import { formatTimeWithRelative } from "../output/format-time.ts";
import type { CliOutput } from "../output/output.ts";
import { readCount } from "../shared/option-parsers.ts";
import { printBulkReport, runBulkActions, type BulkReport } from "./bulk-run.ts";
import { callFilterFlags } from "./filter-options.ts";
import { formatRestartPlan, restartTableLines } from "./restart-plan.ts";
import { answerCommandLines, type EnteredCliCommand } from "./restart-questions.ts";
import { resumeWarnings } from "./resume-warning.ts";
import { readCallSelection, type InvocationSelection } from "./selection.ts";
import { printInvocations } from "./summary-table.ts";

export const bulkSelectFlags = {
  ...callFilterFlags,
  limit: { type: "string", short: "n", value: "N", help: "apply the action to at most N invocations" },
  "dry-run": { type: "boolean", help: "show what would be done without doing it" },
  ...yesFlag,
  ...mutationFlags,
} as const satisfies CliOptionSpecs;

type SelectionValues = OptionValues<typeof bulkSelectFlags>;

/** An action as entered on the command line, with the client and output that it uses. */
type Action = {
  readonly name: InvocationAction;
  /**
   * The action's fields from the command line, including those that apply only to a single request or only to a bulk
   * request.
   */
  readonly fields: Readonly<Record<string, unknown>>;
  readonly command: EnteredCliCommand;
  readonly client: Client;
  readonly out: CliOutput;
};

type Job = {
  readonly requests: readonly BulkRequest[];
  /** The given ids that do not exist. */
  readonly unknown: BulkReport["failed"];
  /** True if `--status` was not given. The request then filters by the statuses that the action applies to. */
  readonly hasDefaultStatuses?: boolean;
  readonly isPlanShown?: boolean;
};

const MATCHES_SHOWN = 10;
/** The maximum number of ids in one filter. */
const IDS_MAX = 1_000;
/** The number of ids that are looked up concurrently. */
const LOOKUPS = 20;

export async function runCliCallAction(
  action: Action,
  args: readonly string[],
  options: SelectionValues,
): Promise<ExitCode> {
  const { client, out } = action;
  const selection = await readCallSelection(args, options, { client, now: out.now });
  // A failed check must not prevent the action, which reports its own errors.
  if (!out.isJson && (action.name === "resume" || action.fields["resume"] === true))
    out.warnings(await resumeWarnings(client, selection).catch(() => []));
  if (selection.kind === "filter")
    return runFiltered(action, filterJob(action, selection, args, options), options);
  const { ids } = selection;
  const [only = "", other] = ids;
  if (other === undefined)
    return runSingle(action, only, options).catch((error) => showQuestions(action, error));
  if (options["dry-run"]) return showPlan(action, await namedJob(action, ids));
  const question = confirmationText(action, ids.length);
  if (!options.yes && !(await out.confirm(question))) return reportDeclined(out);
  return runListed(action, await namedJob(action, ids));
}

/** Reports a restart that has open questions. Rethrows any other error. */
function showQuestions({ command, out }: Action, error: unknown): ExitCode {
  const table = readRestartTable(error);
  if (table === undefined || out.isJson) throw error;
  const { hint: _, ...failure } = toErrorReport(error);
  out.error([
    ...errorReportLines(failure, out.paintNote),
    "",
    ...restartTableLines(table),
    ...answerCommandLines(table, command),
  ]);
  return failure.exitCode;
}

function isFromFailure({ fields }: Action): boolean {
  return typeof fields["fromCommand"] === "string";
}

function confirmationText({ name }: Action, count: number): string {
  return `${capitalize(name)} ${count} ${count === 1 ? "invocation" : "invocations"}?`;
}

async function runSingle(action: Action, id: string, options: SelectionValues): Promise<ExitCode> {
  const { client, out } = action;
  const { invocations } = client.admin;
  const confirms = out.isInteractive && !options.yes;
  const isDryRun = options["dry-run"];
  const planned =
    action.name === "restart" && (isDryRun || confirms)
      ? await invocations.restart(id, { ...requestFields(action, "one"), dryRun: true })
      : undefined;
  const warnings = planned === undefined ? [] : formatRestartPlan(planned, isDryRun);
  for (const warning of warnings) out.note(escapeLine(warning));
  // A bulk request cannot carry an input or command numbers, so with those fields the dry run uses the single-invocation plan.
  const isSingle = ["input", "result", ...RESTART_CHOICE_LISTS].some((field) => field in action.fields);
  if (isDryRun && planned !== undefined && isSingle) {
    out.result(planned, () => out.print(resultText(action, planned)));
    return ExitCode.ok;
  }
  if (isDryRun) {
    const { id: full } = await invocations.get(id);
    return showPlan(action, {
      requests: [toBulkRequest(action, { ids: [full] })],
      unknown: [],
      isPlanShown: true,
    });
  }
  if (warnings.length > 0 && !(await out.confirm(`${capitalize(action.name)} the invocation?`)))
    return reportDeclined(out);
  await runCliActionOnOne(action, id);
  return ExitCode.ok;
}

export async function runCliActionOnOne(action: Action, id: string): Promise<void> {
  const { name, client, out } = action;
  const response = await client.admin.invocations.act(id, name, requestFields(action, "one"));
  out.result(response, () => out.print(resultText(action, response)));
}

function requestFields({ name, fields }: Action, about: "one" | "many"): InvocationActionRequest {
  const known = callActionFields(name, about).filter(([field]) => field in fields);
  return Object.fromEntries(known.map(([field]) => [field, fields[field]]));
}

/** Returns the action in the past tense, such as "cancelled" or "rescheduled to 12:00". */
function pastTense({ name, fields, out }: Action): string {
  const { past, fields: known } = callActionInfo(name);
  const [, time] = Object.entries(fields).find(([field]) => known[field]?.kind === "time") ?? [];
  return typeof time === "string" ? `${past} to ${formatTimeWithRelative(time, out.now)}` : past;
}

function resultText(action: Action, response: InvocationActionResponse): string {
  const { name } = action;
  const { unchanged } = callActionInfo(name);
  const { id, outcome, newInvocationId, reason, dryRun: isDryRun } = response;
  const as = newInvocationId === undefined ? "" : ` as ${newInvocationId}`;
  const done = `${pastTense(action)}${as}${reason === undefined ? "" : `: ${escapeLine(reason)}`}`;
  if (isDryRun === true) return `${id} would be ${done}`;
  if (response.onlyResumed === true) return `${id} ${unchanged} and was resumed`;
  switch (outcome) {
    case "done":
      return `${id} ${done}`;
    case "requested":
      return `${id}: ${name} requested; it takes effect at the handler's next wait`;
    case "unchanged":
      return `${id} ${unchanged}${as}`;
  }
}

function toBulkRequest(action: Action, filter: BulkRequest["filter"]): BulkRequest {
  return { ...requestFields(action, "many"), action: action.name, filter };
}

/**
 * Builds the job for a filter. A filter is required, so that an empty command does not affect all invocations. Invocations
 * whose status does not allow the action are excluded.
 */
function filterJob(
  action: Action,
  { filter }: InvocationSelection & { readonly kind: "filter" },
  args: readonly string[],
  options: SelectionValues,
): Job {
  if (args.length === 0 && Object.keys(filter).length === 0) {
    throw usageError(`holdfast invocations ${action.name} requires invocation IDs or a filter`, {
      hint: "Specify IDs, an address such as service/key, or a filter such as --status paused.",
    });
  }
  const limit = options.limit === undefined ? undefined : readCount(options.limit, "--limit", 0);
  const request = toBulkRequest(action, {
    ...filter,
    status: filter.status ?? callActionInfo(action.name).appliesTo,
  });
  return {
    requests: [{ ...request, ...(limit === undefined ? {} : { limit }) }],
    unknown: [],
    hasDefaultStatuses: filter.status === undefined,
  };
}

/**
 * Builds the job for a list of ids, expanding prefixes to full ids. An unknown id is included in the report and does not
 * block the others.
 */
async function namedJob(action: Action, ids: readonly string[]): Promise<Job> {
  const found: Array<{ readonly id: string; readonly createdAt: string }> = [];
  const unknown: Array<BulkReport["failed"][number]> = [];
  const lookUp = async (id: string): Promise<void> => {
    try {
      found.push(await action.client.admin.invocations.get(id));
    } catch (error) {
      const { error: code, message, exitCode } = toErrorReport(error);
      if (exitCode === ExitCode.unreachable) throw error;
      unknown.push({ id, code, message });
    }
  };
  for (let at = 0; at < ids.length; at += LOOKUPS) await Promise.all(ids.slice(at, at + LOOKUPS).map(lookUp));
  // Sort oldest first, so that callers precede their callees. The server can then skip a callee if restarting its caller
  // repeats the call anyway.
  const fullIds = found.toSorted((a, b) => (a.createdAt < b.createdAt ? -1 : 1)).map(({ id }) => id);
  const requests: BulkRequest[] = [];
  for (let at = 0; at < fullIds.length; at += IDS_MAX)
    requests.push(toBulkRequest(action, { ids: fullIds.slice(at, at + IDS_MAX) }));
  return { requests, unknown };
}

async function runFiltered(action: Action, job: Job, options: SelectionValues): Promise<ExitCode> {
  const { out } = action;
  if (options["dry-run"]) return showPlan(action, job);
  if (!options.yes) {
    const plan = await preview(action, job);
    if (plan.matched === 0) return reportNoMatch(action, job);
    const isAllThere = action.name === "move" && plan.leftOutCount === plan.matched;
    if (isAllThere && action.fields["resume"] !== true) return showPlan(action, job, plan);
    if (plan.done === 0 && needsChoices(plan)) return showPlan(action, job, plan);
    if (out.isInteractive) {
      await showMatches(action, job);
      printBulkReport(plan, out, action.command);
    }
    if (!(await out.confirm(confirmationText(action, plan.done)))) return reportDeclined(out);
  }
  return runListed(action, job);
}

async function runListed(action: Action, job: Job): Promise<ExitCode> {
  const { requests, unknown } = job;
  const { client, out } = action;
  const report = await runBulkActions(client, out, requests, unknown);
  if (report.matched === 0 && !out.isJson) return reportNoMatch(action, job);
  out.result(report, () => {
    // Print each restarted invocation only if the user specified ids.
    const isNamed = requests.every(({ filter }) => filter.ids !== undefined);
    for (const { id, newInvocationId } of (isNamed ? report.restarted : undefined) ?? [])
      out.print(`${id} ${pastTense(action)} as ${newInvocationId}`);
    out.print(`${report.done} of ${report.matched} ${pastTense(action)}.`);
    const [first] = report.restarted ?? [];
    if (first !== undefined && !isNamed)
      out.note(
        `To compare a new run with its original: holdfast invocations compare ${first.newInvocationId}`,
      );
    // Other restarts would also repeat the invocations that this command has just restarted or created.
    const isRepeatable = report.done === 0 || (isFromFailure(action) && action.fields["repeat"] !== true);
    printBulkReport(report, out, isRepeatable ? action.command : undefined);
  });
  return report.failedCount > 0 || report.stopped !== undefined ? ExitCode.failed : ExitCode.ok;
}

function preview({ client, out }: Action, { requests, unknown }: Job): Promise<BulkReport> {
  const requested = requests.map((request) => ({ ...request, dryRun: true }));
  return runBulkActions(client, out, requested, unknown);
}

async function showPlan(action: Action, job: Job, previewed?: BulkReport): Promise<ExitCode> {
  const plan = previewed ?? (await preview(action, job));
  const { out } = action;
  if (plan.matched === 0 && !out.isJson) return reportNoMatch(action, job);
  if (!out.isJson) await showMatches(action, job);
  out.result(plan, () => {
    const { table: _, ...withoutTable } = plan;
    printBulkReport(job.isPlanShown === true ? withoutTable : plan, out, action.command);
    out.print(`${plan.done} would be ${pastTense(action)}.`);
  });
  return needsChoices(plan) ? ExitCode.failed : ExitCode.ok;
}

/** Returns true if a restart has open questions, or has stopped, for example because a choice matches no step. */
function needsChoices({ action, questions, stopped }: BulkReport): boolean {
  return action === "restart" && (questions !== undefined || stopped !== undefined);
}

async function showMatches({ client, out }: Action, { requests }: Job): Promise<void> {
  const [request] = requests;
  if (request === undefined) return;
  const { ids, ...filter } = request.filter;
  const { items } = await client.admin.invocations.list({
    ...filter,
    ...(ids === undefined ? {} : { ids: ids.slice(0, MATCHES_SHOWN) }),
    limit: MATCHES_SHOWN,
  });
  printInvocations(items, out);
  if (items.length === MATCHES_SHOWN) out.print("…");
}

function reportNoMatch(action: Action, { hasDefaultStatuses = false }: Job): ExitCode {
  const { out } = action;
  const hint = hasDefaultStatuses
    ? ` Without --status, only these statuses match: ${callActionInfo(action.name).appliesTo.join(", ")}.`
    : "";
  out.result({ action: action.name, matched: 0, done: 0, failedCount: 0, failed: [], finished: true }, () =>
    out.print(`No matching invocations: nothing was ${pastTense(action)}.${hint}`),
  );
  return ExitCode.ok;
}

function reportDeclined(out: CliOutput): ExitCode {
  out.note("No changes were made.");
  return ExitCode.failed;
}
