/** Applies one action to one invocation, to several, or to all that match a filter. */
import type { Client, InvocationAdmin } from "@holdfast/client";
import type {
  BulkRequest,
  InvocationAction,
  InvocationActionResponse,
  InvocationStatus,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { confirmOption, changeOptions, type Context, type OptionSpecs, type ValuesOf } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { failureOf } from "../failure.ts";
import type { Output } from "../output/output.ts";
import { shownLine } from "../output/shown-text.ts";
import { connectTo } from "../shared/connect-to.ts";
import { readCount } from "../shared/read-option.ts";
import { noteRest, runBulk, type Report } from "./bulk-run.ts";
import { filterOptions } from "./filter-options.ts";
import { selectionOf, type Selection } from "./selection.ts";
import { summaryColumns, summaryRow } from "./summary-table.ts";

export const actionOptions = {
  ...filterOptions,
  limit: { type: "string", short: "n", value: "N", help: "at most N invocations" },
  "dry-run": { type: "boolean", help: "show what would be done, and do nothing" },
  ...confirmOption,
  ...changeOptions,
} as const satisfies OptionSpecs;

export type ActionValues = ValuesOf<typeof actionOptions>;

/** The differences between the commands. */
export type Action = {
  readonly name: InvocationAction;
  /** Past tense for messages: "cancelled". */
  readonly past: string;
  /** Meaning of the result `unchanged`, for messages. */
  readonly unchanged: string;
  /** Statuses that allow the action. A filter without a status selects these. */
  readonly appliesTo: readonly InvocationStatus[];
  readonly request: Omit<BulkRequest, "action" | "filter">;
  perform(invocations: InvocationAdmin, id: string): Promise<InvocationActionResponse>;
  /**
   * Warnings to show before the action is applied to a single invocation, one per line; in a dry run everything that it would do.
   */
  caution?(invocations: InvocationAdmin, id: string, isDryRun: boolean): Promise<readonly string[]>;
};

type Deed = { readonly action: Action; readonly client: Client; readonly out: Output };

type Job = {
  readonly requests: readonly BulkRequest[];
  /** Given ids that do not exist. */
  readonly unknown: Report["failed"];
  /** True without `--status`: the request then names the statuses that the action is for. */
  readonly hasUsualStatuses?: boolean;
};

const MATCHES_SHOWN = 10;
/** Most ids in one filter. */
const IDS_MAX = 1_000;
/** Number of ids that are looked up at the same time. */
const LOOKUPS = 20;

export async function act(
  action: Action,
  { args, options, out, environment }: Omit<Context, "options"> & { readonly options: ActionValues },
): Promise<ExitCode> {
  const client = connectTo(options, environment);
  const selection = await selectionOf(args, options, { client, now: out.now });
  const deed: Deed = { action, client, out };
  if (selection.kind === "filter")
    return onFilter(deed, filterJob(action, selection, args, options), options);
  const { ids } = selection;
  const [only = "", other] = ids;
  if (other === undefined) return onOne(deed, only, options);
  if (options["dry-run"]) return dryRun(deed, await namedJob(deed, ids));
  const question = questionFor(action, ids.length);
  if (!options.yes && !(await out.confirm(question))) return declined(out);
  return onEach(deed, await namedJob(deed, ids));
}

function questionFor({ name }: Action, count: number): string {
  return `${capitalized(name)} ${count} ${count === 1 ? "invocation" : "invocations"}?`;
}

async function onOne(deed: Deed, id: string, options: ActionValues): Promise<ExitCode> {
  const { action, client, out } = deed;
  const { invocations } = client.admin;
  const isAsked = out.isInteractive && !options.yes;
  const isDryRun = options["dry-run"];
  const cautions = isDryRun || isAsked ? ((await action.caution?.(invocations, id, isDryRun)) ?? []) : [];
  for (const caution of cautions) out.note(shownLine(caution));
  if (isDryRun) {
    const { id: whole } = await invocations.get(id);
    return dryRun(deed, { requests: [requestOf(action, { ids: [whole] })], unknown: [] });
  }
  if (cautions.length > 0 && !(await out.confirm(`${capitalized(action.name)} it?`))) return declined(out);
  const response = await action.perform(invocations, id);
  out.result(response, () => out.print(sentence(action, response)));
  return ExitCode.ok;
}

function sentence({ name, past, unchanged }: Action, response: InvocationActionResponse): string {
  const { id, outcome, newInvocationId, reason } = response;
  if (newInvocationId !== undefined && outcome === "unchanged")
    return `${id} ${unchanged} as ${newInvocationId}`;
  if (newInvocationId !== undefined)
    return `${id} ${past} as ${newInvocationId}${reason === undefined ? "" : `: ${shownLine(reason)}`}`;
  switch (outcome) {
    case "done":
      return `${id} ${past}`;
    case "requested":
      return `${id}: ${name} requested; it takes effect at the handler's next wait`;
    case "unchanged":
      return `${id} ${unchanged}`;
  }
}

function requestOf({ name, request }: Action, filter: BulkRequest["filter"]): BulkRequest {
  return { ...request, action: name, filter };
}

/**
 * Requires a filter, so that an empty command does not affect all invocations. Invocations whose status does not allow the action
 * are left out.
 */
function filterJob(
  action: Action,
  { filter }: Selection & { readonly kind: "filter" },
  args: readonly string[],
  options: ActionValues,
): Job {
  if (args.length === 0 && Object.keys(filter).length === 0) {
    throw usageError(`Which invocations? holdfast invocations ${action.name} needs ids or a filter`, {
      hint: "Give ids, an address such as service/key, or a filter such as --status paused.",
    });
  }
  const limit = options.limit === undefined ? undefined : readCount(options.limit, "--limit", 0);
  const request = requestOf(action, { ...filter, status: filter.status ?? action.appliesTo });
  return {
    requests: [{ ...request, ...(limit === undefined ? {} : { limit }) }],
    unknown: [],
    hasUsualStatuses: filter.status === undefined,
  };
}

/** Looks up the complete ids. An unknown id is reported with the others, and does not stop them. */
async function namedJob({ action, client }: Deed, ids: readonly string[]): Promise<Job> {
  const found: Array<{ readonly id: string; readonly createdAt: string }> = [];
  const unknown: Array<Report["failed"][number]> = [];
  const lookUp = async (id: string): Promise<void> => {
    try {
      found.push(await client.admin.invocations.get(id));
    } catch (error) {
      const { error: code, message, exitCode } = failureOf(error);
      if (exitCode === ExitCode.unreachable) throw error;
      unknown.push({ id, code, message });
    }
  };
  for (let at = 0; at < ids.length; at += LOOKUPS) await Promise.all(ids.slice(at, at + LOOKUPS).map(lookUp));
  // Callers come first, so that the server can skip invocations in later requests that their callers repeat.
  const wholeIds = found.toSorted((a, b) => (a.createdAt < b.createdAt ? -1 : 1)).map(({ id }) => id);
  const requests: BulkRequest[] = [];
  for (let at = 0; at < wholeIds.length; at += IDS_MAX)
    requests.push(requestOf(action, { ids: wholeIds.slice(at, at + IDS_MAX) }));
  return { requests, unknown };
}

async function onFilter(deed: Deed, job: Job, options: ActionValues): Promise<ExitCode> {
  const { action, out } = deed;
  if (options["dry-run"]) return dryRun(deed, job);
  if (!options.yes) {
    const plan = await preview(deed, job);
    if (plan.matched === 0) return nothing(deed, job);
    if (out.isInteractive) {
      await showMatches(deed, job);
      noteRest(plan, out);
    }
    if (!(await out.confirm(questionFor(action, plan.done)))) return declined(out);
  }
  return onEach(deed, job);
}

async function onEach(deed: Deed, job: Job): Promise<ExitCode> {
  const { requests, unknown } = job;
  const { action, client, out } = deed;
  const report = await runBulk(client, out, requests, unknown);
  if (report.matched === 0 && !out.isJson) return nothing(deed, job);
  out.result(report, () => {
    // If ids were given, each result is shown.
    const isNamed = requests.every(({ filter }) => filter.ids !== undefined);
    for (const { id, newInvocationId } of (isNamed ? report.restarted : undefined) ?? [])
      out.print(`${id} ${action.past} as ${newInvocationId}`);
    out.print(`${report.done} of ${report.matched} ${action.past}.`);
    noteRest(report, out);
  });
  return report.failedCount > 0 || report.stopped !== undefined ? ExitCode.failed : ExitCode.ok;
}

function preview({ client, out }: Deed, { requests, unknown }: Job): Promise<Report> {
  const asked = requests.map((request) => ({ ...request, dryRun: true }));
  return runBulk(client, out, asked, unknown);
}

async function dryRun(deed: Deed, job: Job): Promise<ExitCode> {
  const { action, out } = deed;
  const plan = await preview(deed, job);
  if (plan.matched === 0 && !out.isJson) return nothing(deed, job);
  if (!out.isJson) await showMatches(deed, job);
  out.result(plan, () => {
    out.print(`${plan.done} would be ${action.past}.`);
    noteRest(plan, out);
  });
  return ExitCode.ok;
}

async function showMatches({ client, out }: Deed, { requests }: Job): Promise<void> {
  const [request] = requests;
  if (request === undefined) return;
  const { ids, ...filter } = request.filter;
  const { items } = await client.admin.invocations.list({
    ...filter,
    ...(ids === undefined ? {} : { ids: ids.slice(0, MATCHES_SHOWN) }),
    limit: MATCHES_SHOWN,
  });
  out.table(
    summaryColumns(),
    items.map((summary) => summaryRow(summary, out.now)),
  );
  if (items.length === MATCHES_SHOWN) out.print("…");
}

function nothing({ action, out }: Deed, { hasUsualStatuses = false }: Job): ExitCode {
  const looked = hasUsualStatuses
    ? ` Without --status, only ${action.appliesTo.join(", ")} ones are looked for.`
    : "";
  out.result({ action: action.name, matched: 0, done: 0, failedCount: 0, failed: [], finished: true }, () =>
    out.print(`No invocation matches: nothing was ${action.past}.${looked}`),
  );
  return ExitCode.ok;
}

function declined(out: Output): ExitCode {
  out.note("Nothing was done.");
  return ExitCode.failed;
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
