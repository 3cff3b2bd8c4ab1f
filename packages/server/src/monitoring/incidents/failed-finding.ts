/** Describes the permanent failures of one handler as a finding of the kind "failed". */

import {
  isInputRejection,
  needsAttention,
  repairExclusions,
  invocationTags,
  isOutdatedRestart,
  type Tables,
} from "@holdfast/engine";
import { countNoun, type IncidentAction } from "@holdfast/protocol";

import { describeFailure } from "../../base/index.ts";
import { type ExpiredFailureRecord, type FailedKey, KEYS_SHOWN } from "./expired-failure-records.ts";
import { formatHandler, consoleHref, type Finding, type HandlerName } from "./finding.ts";
import { affectedTags, tenantPhrase, type IncidentCall, type ScannedCall } from "./invocation-scan.ts";
import { RESTART_PREVIEW_LABEL } from "./repair-suggestion.ts";
import { inspectCallLink, callListLink, suggestPage, toCliArguments } from "./suggested-actions.ts";

/** The number of failures of a handler that a finding lists. */
export const LISTED_FAILURES_MAX = 100;

export type ListedFailure = Pick<ScannedCall, "id" | "tags"> & {
  readonly at: number;
  /** The key of the workflow or object, or "". */
  readonly key: string;
  readonly message: string;
  readonly isOutdated: boolean;
  /** True if the schema rejected the input, so that the handler never ran. */
  readonly isInputRejected: boolean;
  readonly isEvent: boolean;
  /** "by-id": a bulk restart skips the failure, because a handler may have used a fallback. */
  readonly restart: "bulk" | "by-id";
};

/** Returns undefined if the invocation does not need an operator. */
export function toListedFailure(tables: Tables, row: IncidentCall): ListedFailure | undefined {
  const { result, source } = row;
  if (result?.kind !== "failure" || !needsAttention(tables, row)) return undefined;
  const isOutdated = isOutdatedRestart(row);
  // An outdated restart can be repeated only from the journal of its original.
  if (isOutdated && !tables.invocations.get(source.id)?.journalLength) return undefined;
  return {
    ...describeFailure(row, result.failure),
    tags: invocationTags(row),
    isOutdated,
    // A handler that rethrows the rejection of a callee has more commands than Input and Output.
    isInputRejected: row.commandCount <= 2 && isInputRejection(result, row.restateVersion !== 0),
    isEvent: source.kind === "event",
    restart: repairExclusions(tables, row).some(({ kind }) => kind === "abandoned" || kind === "attached")
      ? "by-id"
      : "bulk",
  };
}

/** Returns a phrase such as " (keys web-2, web-1)", or "". `failed` is ordered oldest first. */
export function keysPhrase(failed: readonly FailedKey[]): string {
  const keys = [...new Set(failed.map(({ key }) => key).toReversed())].filter(Boolean);
  if (keys.length === 0) return "";
  const rest = keys.length > KEYS_SHOWN ? " and others" : "";
  return ` (${keys.length === 1 ? "key" : "keys"} ${keys.slice(0, KEYS_SHOWN).join(", ")}${rest})`;
}

function byTime(a: FailedKey, b: FailedKey): number {
  return a.at - b.at;
}

/** Selects by filter, because a restart by ID would also run work that has since been cancelled or replaced. */
function suggestRestartPreview(
  filter: Readonly<Record<string, string>>,
  isInputRejected: boolean,
): IncidentAction {
  const args = ["invocations", "restart", ...toCliArguments(filter), "--from", "failed", "--dry-run"];
  return {
    ...suggestPage(RESTART_PREVIEW_LABEL, consoleHref(["invocations"], filter), ...args),
    caution: `${isInputRejected ? "Correct the schema or the input" : "Fix the cause"} first. The preview also includes the handler's other failures. To apply it, replace --dry-run with --yes.`,
  };
}

function suggestSkippedRestartPreview({ id }: ListedFailure): IncidentAction {
  const args = ["invocations", "restart", id, "--from", "failed", "--dry-run"];
  return {
    ...suggestPage("Preview a restart of a skipped call", consoleHref(["invocations", id]), ...args),
    caution:
      "First check whether a handler has used a fallback, because a restart would then do the work twice.",
  };
}

/** `failed` and `expired` are ordered oldest first, and are not both empty. `unread` has the completion times of further failures. */
export function failedFinding(
  handler: HandlerName,
  failed: readonly ListedFailure[],
  unread: readonly number[],
  isPart: boolean,
  expired: readonly ExpiredFailureRecord[] = [],
): Omit<Finding, "identity" | "severity"> {
  const times = [
    ...failed.map(({ at }) => at),
    ...unread,
    ...expired.flatMap(({ firstAt, at }) => [firstAt, at]),
  ];
  const expiredCalls = expired.reduce((sum, { count }) => sum + count, 0);
  const calls = failed.length + unread.length + expiredCalls;
  const expiredKeys = expired.flatMap(({ keys }) => keys).toSorted(byTime);
  const list = { ...handler, result: "failure" };
  const tags = affectedTags(failed, list);
  const outdated = failed.filter(({ isOutdated }) => isOutdated);
  const rejected = failed.filter(({ isInputRejected }) => isInputRejected);
  const { bulk = [], "by-id": skipped = [] } = Object.groupBy(failed, ({ restart }) => restart);
  const example = outdated.at(-1) ?? rejected.at(-1);
  const { message } = example ?? ([...expired, ...failed].toSorted(byTime).at(-1) as ListedFailure);
  const id = (example ?? failed.at(-1))?.id;
  const outlook = [
    failed.length > 0 &&
      "Failed calls are not retried, and can be restarted only while their journals are retained",
    outdated.length > 0 &&
      `${countNoun(outdated.length, "restart")} did not run because state had changed. If the kept results do not depend on that state, restart with --from failed --reread-state`,
    skipped.length > 0 &&
      `A bulk restart skips ${countNoun(skipped.length, "call")}, because a handler stopped waiting or caught the failure, and may have used a fallback. Restart such a call by ID, or acknowledge this incident`,
    expired.length > 0 &&
      `${countNoun(expiredCalls, "call")}${keysPhrase(expiredKeys)} can no longer be restarted, because the journal was removed. Repair the work manually, and then acknowledge this incident`,
  ];
  const keys = failed.filter(({ key }) => key !== "").map((each) => [each.id, each.key] as const);
  return {
    kind: "failed",
    requiresAcknowledgement: true,
    ...handler,
    since: Math.min(...times),
    title: `${formatHandler(handler)} has permanent failures that have not been repaired`,
    impact: `${isPart ? "At least " : ""}${countNoun(calls, "call")}${tenantPhrase(tags, unread.length > 0)} failed permanently${keysPhrase([...expiredKeys, ...failed].toSorted(byTime))}`,
    cause: message,
    outlook: outlook.filter(Boolean).join(". "),
    calls,
    invocations: failed.map((each) => each.id),
    ...(keys.length > 0 && { invocationKeys: Object.fromEntries(keys) }),
    tags,
    page:
      calls === 1 && id !== undefined ? consoleHref(["invocations", id]) : consoleHref(["invocations"], list),
    actions: [
      ...(bulk.length > 0 ? [suggestRestartPreview(list, rejected.length > 0)] : []),
      ...skipped.slice(-1).map(suggestSkippedRestartPreview),
      ...(id === undefined
        ? []
        : [inspectCallLink(calls === 1 ? "Inspect the call" : "Inspect a recent call", id)]),
      ...(calls === 1 || id === undefined ? [] : [callListLink("List all failures of the handler", list)]),
    ],
    state: { newestFailureAt: Math.max(...times), ...(expired.length > 0 && { expired }) },
  };
}
