/**
 * Describes unreceived failures as a finding. Each failure group is one of its causes, so `cause-alerts.ts` announces a group once,
 * and bounds the number of alerts.
 */

import { isUnreceivedFailure } from "@holdfast/engine";
import { type FailureKind, failureKindText, HOUR, type IncidentAction } from "@holdfast/protocol";

import type { FailureSummary } from "../../base/index.ts";
import { type ExpiredFailureRecord, isRecorded, RECORDS_MAX } from "./expired-failure-records.ts";
import {
  failedFinding,
  keysPhrase,
  LISTED_FAILURES_MAX,
  type ListedFailure,
  toListedFailure,
} from "./failed-finding.ts";
import {
  consoleHref,
  type Finding,
  formatHandler,
  type HandlerName,
  type IncidentCause,
  shortenText,
} from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { callListLink, suggestPage, toCliArguments } from "./suggested-actions.ts";
import { HITS_MAX } from "./unreceived-failure-search.ts";

/** The code of an error that has neither a code nor a status. Unrelated failures share it. */
const DEFAULT_CODE = "500";
/** The number of failures beyond `LISTED_FAILURES_MAX` that are listed because each is the only one of its group. */
const RARE_GROUPS_MAX = 20;
/** After this time without a failure, a group is announced again. It exceeds the longest time that a new cause waits for its alert. */
const CAUSE_MS = 25 * HOUR;
const KINDS_SHOWN = 3;

export type RetainedFailures = {
  readonly listed: ReadonlyArray<FailureSummary & ListedFailure>;
  /** The failures that are only counted. */
  readonly unread: readonly FailureSummary[];
};

/** Omits the failures that no longer need repair or have expired. `candidates` and the result are ordered newest first. */
export async function readRetainedFailures(
  { engine }: InvocationScan,
  candidates: readonly FailureSummary[],
): Promise<RetainedFailures> {
  const listed: Array<FailureSummary & ListedFailure> = [];
  const groups = new Set<string>();
  const unread: FailureSummary[] = [];
  for (const candidate of candidates) {
    if (listed.length >= LISTED_FAILURES_MAX + (groups.has(candidate.group) ? 0 : RARE_GROUPS_MAX)) {
      unread.push(candidate);
      continue;
    }
    await engine.pause();
    const row = engine.tables.invocations.get(candidate.id);
    const failure = row && isUnreceivedFailure(row) ? toListedFailure(engine.tables, row) : undefined;
    if (failure === undefined) continue;
    listed.push({ ...candidate, ...failure });
    groups.add(candidate.group);
  }
  return { listed, unread };
}

/** Returns undefined if there is no failure. `isShared` selects the wording for several handlers. */
export function unreceivedFinding(
  { listed, unread }: RetainedFailures,
  expired: readonly ExpiredFailureRecord[],
  isShared: boolean,
  now: number,
): Omit<Finding, "identity"> | undefined {
  const failed = [
    ...expired.flatMap((record) => record.keys.map((key) => ({ ...record, ...key }))),
    ...listed.toReversed(),
  ]
    .toSorted((a, b) => a.at - b.at)
    .toReversed();
  const [newest] = failed;
  if (newest === undefined) return undefined;
  const handler: HandlerName = { service: newest.kind.service, handler: newest.kind.handler };
  const isPart =
    listed.length + unread.length >= HITS_MAX ||
    expired.length === RECORDS_MAX ||
    expired.some(({ count }) => count > 1);
  // An outdated search still returns failures that have expired.
  const times = unread.filter((each) => !isRecorded(expired, each)).map(({ at }) => at);
  const finding = {
    ...failedFinding(handler, listed.toReversed(), times, isPart, expired),
    severity: "ticket",
    causes: causesOf(failed.filter(({ at }) => now - at < CAUSE_MS)),
  } as const;
  if (isShared) return forSeveralHandlers(finding, failed);
  const kinds = new Map(failed.map(({ kind }) => [failureKindText(kind), kind]));
  const specific = [...kinds.values()].filter(({ code }) => code !== DEFAULT_CODE);
  return {
    ...finding,
    title: `${formatHandler(handler)} has permanent failures that no caller received`,
    actions: [...finding.actions, ...specific.slice(0, KINDS_SHOWN).map(suggestMark)],
  };
}

/** Each failed restart is a cause of its own, because its operator would otherwise assume that the repair has worked. */
function causesOf(newestFirst: readonly FailureSummary[]): IncidentCause[] {
  return Array.from(
    Map.groupBy(newestFirst, ({ id, group, isRestart }) => (isRestart ? id : group)),
    ([id, same]) => ({
      id,
      text: `${same[0]?.isRestart === true ? "A restart failed" : "New failure"}${keysPhrase(same.toReversed())}: ${same[0]?.message}`,
    }),
  );
}

function forSeveralHandlers(
  { service: _service, handler: _handler, ...finding }: Omit<Finding, "identity">,
  failed: readonly FailureSummary[],
): Omit<Finding, "identity"> {
  const list = { result: "failure" };
  const handlers = [...new Set(failed.map(({ kind }) => formatHandler(kind)))];
  return {
    ...finding,
    title: "Further handlers have permanent failures that no caller received",
    impact: `${finding.impact} in ${shortenText(handlers.join(", "))}`,
    page: consoleHref(["invocations"], list),
    actions: [callListLink("List all failures", list)],
  };
}

function suggestMark(kind: FailureKind): IncidentAction {
  const { step, code } = kind;
  const args = ["expected-failures", "add", formatHandler(kind), ...toCliArguments({ step, code })];
  return {
    ...suggestPage(
      `Mark ${shortenText(failureKindText(kind))} as expected`,
      consoleHref(["incidents"], kind),
      ...args,
    ),
    caution: "Such failures then send an alert only if the handler's failure rate rises.",
  };
}
