/** Describes the permanent failures of one handler as a finding of the kind "failed". */

import { hasUnreportedCleanupFailure, isInputRejection, needsAttention, type Tables } from "@holdfast/engine";
import { countNoun, type IncidentAction, truncateText, redactFailureMessage } from "@holdfast/protocol";

import { formatHandler, consoleHref, shortenText, type Finding, type HandlerName } from "./finding.ts";
import { affectedTags, tenantPhrase, type IncidentCall, type ScannedCall } from "./invocation-scan.ts";
import { inspectCallLink, callListLink, suggestPage, toCliArguments } from "./suggested-actions.ts";

/** The number of failures of a handler that a finding lists. */
export const LISTED_FAILURES_MAX = 100;
const KEYS_SHOWN = 5;
const KEY_LENGTH_MAX = 100;

export type ListedFailure = Pick<ScannedCall, "id" | "tags"> & {
  readonly at: number;
  /** The key of the workflow or object, or "". */
  readonly key: string;
  readonly message: string;
  readonly isOutdated: boolean;
  /** True if the schema rejected the input, so that the handler never ran. */
  readonly isInputRejected: boolean;
  readonly isEvent: boolean;
};

/** Returns undefined if the invocation does not need an operator. */
export function toListedFailure(tables: Tables, row: IncidentCall): ListedFailure | undefined {
  const { id, completedAt, extras = {}, result, source, target } = row;
  if (result?.kind !== "failure" || !needsAttention(tables, row)) return undefined;
  const isOutdated = extras.isOutdated === true;
  // An outdated restart can be repeated only from the journal of its original.
  if (isOutdated && !tables.invocations.get(source.id)?.journalLength) return undefined;
  return {
    id,
    at: completedAt,
    key: truncateText(target.key, KEY_LENGTH_MAX),
    tags: extras.tags,
    message:
      (hasUnreportedCleanupFailure(row) ? "Cleanup after a cancellation failed: " : "") +
      shortenText(redactFailureMessage(result.failure)),
    isOutdated,
    // A handler that rethrows the rejection of a callee has more commands than Input and Output.
    isInputRejected: row.commandCount <= 2 && isInputRejection(result, row.restateVersion !== 0),
    isEvent: source.kind === "event",
  };
}

/** Returns a phrase such as " (keys web-2, web-1)", or "". `failed` is ordered oldest first. */
export function keysPhrase(failed: readonly ListedFailure[]): string {
  const keys = [...new Set(failed.map(({ key }) => key).toReversed())].filter(Boolean);
  if (keys.length === 0) return "";
  const rest = keys.length > KEYS_SHOWN ? " and others" : "";
  return ` (${keys.length === 1 ? "key" : "keys"} ${keys.slice(0, KEYS_SHOWN).join(", ")}${rest})`;
}

/** Selects by filter, because a restart by ID would also run work that has since been cancelled or replaced. */
function suggestRestartPreview(
  filter: Readonly<Record<string, string>>,
  isInputRejected: boolean,
): IncidentAction {
  const args = ["invocations", "restart", ...toCliArguments(filter), "--from", "failed", "--dry-run"];
  return {
    ...suggestPage("Preview a restart", consoleHref(["invocations"], filter), ...args),
    caution: `${isInputRejected ? "Correct the schema or the input" : "Fix the cause"} first. The preview also includes the handler's other failures. To apply it, replace --dry-run with --yes.`,
  };
}

/** `failed` is ordered oldest first, and is not empty. `unread` has the completion times of further failures. */
export function failedFinding(
  handler: HandlerName,
  failed: readonly ListedFailure[],
  unread: readonly number[],
  isPart: boolean,
): Omit<Finding, "identity" | "severity"> {
  const times = [...failed.map(({ at }) => at), ...unread];
  const calls = times.length;
  const list = { ...handler, result: "failure" };
  const tags = affectedTags(failed, list);
  const outdated = failed.filter(({ isOutdated }) => isOutdated);
  const rejected = failed.filter(({ isInputRejected }) => isInputRejected);
  const { id, message } = outdated.at(-1) ?? rejected.at(-1) ?? (failed.at(-1) as ListedFailure);
  const remedy =
    outdated.length === 0
      ? ""
      : `. ${countNoun(outdated.length, "restart")} did not run because state had changed. If the kept results do not depend on that state, restart with --from failed --reread-state`;
  const keys = failed.filter(({ key }) => key !== "").map((each) => [each.id, each.key] as const);
  return {
    kind: "failed",
    requiresAcknowledgement: true,
    ...handler,
    since: Math.min(...times),
    title: `${formatHandler(handler)} has permanent failures that have not been repaired`,
    impact: `${isPart ? "At least " : ""}${countNoun(calls, "call")}${tenantPhrase(tags, unread.length > 0)} failed permanently${keysPhrase(failed)}`,
    cause: message,
    outlook: `Failed calls are not retried, and can be restarted only while their journals are retained${remedy}`,
    calls,
    invocations: failed.map((each) => each.id),
    ...(keys.length > 0 && { invocationKeys: Object.fromEntries(keys) }),
    tags,
    page: calls === 1 ? consoleHref(["invocations", id]) : consoleHref(["invocations"], list),
    actions: [
      suggestRestartPreview(list, rejected.length > 0),
      inspectCallLink(calls === 1 ? "Inspect the call" : "Inspect a recent call", id),
      ...(calls === 1 ? [] : [callListLink("List all failures of the handler", list)]),
    ],
    state: { newestFailureAt: Math.max(...times) },
  };
}
