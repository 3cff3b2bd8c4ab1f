/**
 * Builds the actions that incidents suggest. An action never selects invocations outside its incident. It never reruns a
 * completed invocation or a schedule occurrence without a plan, because only a person can know whether repeating the side
 * effects is safe. If an action can lose work or affect healthy calls, its `caution` field says so.
 */

import { findPauseRules, queueOptionsOf, type Invocation, type Tables } from "@holdfast/engine";
import { cliCommandText, countNoun, type IncidentAction } from "@holdfast/protocol";

import { consoleHref, formatHandler, type HandlerName } from "./finding.ts";

/**
 * Formats options as arguments. A value that starts with "-" is joined with "=", because the CLI would otherwise parse it as
 * another option.
 */
export function toCliArguments(options: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined) return [];
    return value.startsWith("-") ? [`--${name}=${value}`] : [`--${name}`, value];
  });
}

export function suggestPage(label: string, page: string, ...args: readonly string[]): IncidentAction {
  return { kind: "open", label, page, command: cliCommandText(...args) };
}

export function inspectCallLink(label: string, id: string): IncidentAction {
  return suggestPage(label, consoleHref(["invocations", id]), "invocations", "describe", id);
}

/** `filter` may only contain filters whose CLI option has the same name. */
export function callListLink(label: string, filter: Readonly<Record<string, string>>): IncidentAction {
  return suggestPage(
    label,
    consoleHref(["invocations"], filter),
    "invocations",
    "list",
    ...toCliArguments(filter),
  );
}

export const LIMIT_RULES_SUGGESTION: IncidentAction = suggestPage(
  "List the rules",
  consoleHref(["limits"]),
  "rules",
  "list",
);

export type IncidentActionTarget =
  | { readonly ids: readonly string[] }
  | (HandlerName & { readonly failureGroup?: string })
  | { readonly deployment: string };

const BULK = {
  retry: { verb: "resume", status: ["backing-off"] },
  resume: { verb: "resume", status: ["paused"] },
  // `move` replays each journal first, and leaves incompatible invocations where they are.
  move: { verb: "move", status: ["backing-off", "suspended", "paused"] },
} as const;

export function suggestBulkAction(
  kind: keyof typeof BULK,
  label: string,
  selection: IncidentActionTarget,
): IncidentAction {
  const { verb, status } = BULK[kind];
  const filter = { ...selection, status };
  if ("ids" in selection)
    return { kind, label, filter, command: cliCommandText("invocations", verb, ...selection.ids) };
  const { failureGroup, ...options }: Readonly<Record<string, string | undefined>> = selection;
  const args = toCliArguments({ ...options, "failure-group": failureGroup, status: status.join() });
  return { kind, label, filter, command: cliCommandText("invocations", verb, ...args) };
}

/** `advice` is appended to the incident's outlook. */
export type IncidentMoveAdvice = { readonly actions: readonly IncidentAction[]; readonly advice: string };

/**
 * Suggests moving the calls to the newest code, except those that an earlier move rejected. If every call was rejected,
 * suggests a dry run that shows why.
 */
export function suggestMoveCalls<Call extends { readonly id: string; readonly wasMoveRejected: boolean }>(
  calls: readonly Call[],
  select: (calls: readonly Call[]) => IncidentActionTarget,
  caution: string | undefined,
): IncidentMoveAdvice {
  const movable = calls.filter(({ wasMoveRejected }) => !wasMoveRejected);
  const rejected = calls.length - movable.length;
  const advice =
    rejected === 0
      ? ""
      : `. ${countNoun(rejected, "call")} failed the compatibility check for the newest code. Such calls can still resume on their current code or on a compatible release`;
  const move = suggestBulkAction(
    "move",
    "Move compatible calls to the newest code",
    select(movable.length > 0 ? movable : calls),
  );
  if (movable.length > 0) return { actions: [{ ...move, ...(caution && { caution }) }], advice };
  const label = "Show why the calls cannot be moved";
  const page = consoleHref(["invocations", calls[0]?.id ?? ""]);
  return { actions: [{ kind: "open", label, page, command: `${move.command} --dry-run` }], advice };
}

export function suggestCancel(label: string, id: string): IncidentAction {
  return {
    kind: "cancel",
    label,
    filter: { ids: [id] },
    command: cliCommandText("invocations", "cancel", id),
    caution:
      "The call fails permanently, and so do its callers unless they catch the error. Only steps that have an undo are reversed.",
  };
}

export function isHandlerPaused(tables: Tables, { service, handler }: HandlerName): boolean {
  return findPauseRules(tables, { service, handler, key: "", kind: "plain" }).length > 0;
}

/**
 * Returns true if a pause would cause this call to expire, be dropped, or be skipped by its schedule. Incidents do not
 * suggest pausing a handler that has such calls.
 */
export function wouldPauseDropCall(row: Readonly<Invocation>): boolean {
  return (
    row.source.kind === "schedule" ||
    queueOptionsOf(row)?.expireAfterMs !== undefined ||
    queueOptionsOf(row)?.singleton === "drop"
  );
}

/** Returns true if a call that is held by a pause would block other handlers of its key. */
export function wouldPauseBlockKey(tables: Tables, { service, handler }: HandlerName): boolean {
  const handlers = [...(tables.service(service)?.handlers.values() ?? [])];
  const exclusive = handlers.filter(({ kind }) => kind === "exclusive");
  return exclusive.length > 1 && exclusive.some(({ name }) => name === handler);
}

export function suggestPauseAction(tables: Tables, { service, handler }: HandlerName): IncidentAction {
  const name = formatHandler({ service, handler });
  return {
    kind: "pause",
    service,
    handler,
    label: `Pause ${name}`,
    page: consoleHref(["services", service]),
    command: cliCommandText("services", "pause", name, "--reason", "calls are failing"),
    caution: `All calls to ${name} wait until you end the pause. Their callers also wait, even if they have a fallback for errors.${wouldPauseBlockKey(tables, { service, handler }) ? " A waiting call also blocks calls to other exclusive handlers with the same key." : ""}`,
  };
}
