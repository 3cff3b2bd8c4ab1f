/** The result type of an incident check, and the helpers that all detectors share. */

import {
  countNoun,
  type Incident,
  INCIDENT_SEVERITIES,
  type IncidentSeverity,
  truncateText,
} from "@holdfast/protocol";

import { FINE_TIER_STEP_MS } from "../../admin/index.ts";
import type { ExpiredFailureRecord } from "./expired-failure-records.ts";

/**
 * The maximum length of user-supplied text in an incident's sentences. The length is limited because incidents are stored
 * and sent to receivers.
 */
const TEXT_LENGTH_MAX = 400;

/** Consecutive occurrences of a schedule that were missed. `first` and `last` are their due times. */
export type MissedRuns = {
  readonly schedule: string;
  readonly first: number;
  readonly last: number;
  readonly count: number;
  /** True if more than `count` occurrences were missed. */
  readonly isMore: boolean;
};

/** The state that a detector needs in later checks, including after a restart. It is stored with the incident, but not shown. */
export type IncidentDetectorState = {
  /** The normal duration before a slowdown, in ms. */
  readonly baselineMs?: number;
  /** The longest wait in a backlog, in ms. It replaces `calls` as the measure of how bad the backlog is. */
  readonly waitedMs?: number;
  readonly missed?: readonly MissedRuns[];
  /** The completion time of the newest failure that the finding includes. */
  readonly newestFailureAt?: number;
  /** The failures whose journals have been removed. Stored since the tenth edition. */
  readonly expired?: readonly ExpiredFailureRecord[];
  /** True if the finding is only about completed invocations. */
  readonly isFinal?: true;
  /** With several partitions, the number of calls in the title, and the time of the first pause if all of them are paused. */
  readonly stopped?: { readonly count: number; readonly pausedAt?: number };
};

/** A cause of an incident. If a new cause appears after the incident was announced, another alert is sent. */
export type IncidentCause = {
  readonly id: string;
  /** The line to include in the alert. */
  readonly text: string;
  /** The time at which the cause occurred, if known. A cause that predates the incident's detection is not new. */
  readonly at?: number;
};

export type Finding = Omit<
  Incident,
  "id" | "since" | "healedAt" | "continuedIn" | "wasCancelled" | "acknowledged"
> & {
  /** A key that is the same in every check that finds the same incident. */
  readonly identity: string;
  readonly since: number;
  /** The exact time of the first failure, if known. `since` may be the start of the five-minute interval that contains it. */
  readonly firstFailureAt?: number;
  /** The grace period, in ms. The incident has the severity "note" until it has been observed for this long. */
  readonly graceMs?: number;
  /** If set, no alert is sent. Only incidents stored by release 0.3 have this flag. */
  readonly isUnsent?: true;
  /**
   * The IDs of the affected invocations that were read, or of the affected schedules. They are used to recognize a problem
   * that continues under another identity.
   */
  readonly callIds?: readonly string[];
  readonly causes?: readonly IncidentCause[];
  readonly state?: IncidentDetectorState;
};

/** An incident that is not closed yet, with its most recent finding. */
export type KnownIncident = {
  readonly since: number;
  readonly finding: Finding;
  readonly acknowledgedAt?: number;
};

export type HandlerName = { readonly service: string; readonly handler: string };

/** Returns the rank of a severity. Lower is worse. */
export function severityRank(severity: IncidentSeverity): number {
  return INCIDENT_SEVERITIES.indexOf(severity);
}

export function worstSeverity(...severities: readonly IncidentSeverity[]): IncidentSeverity {
  return INCIDENT_SEVERITIES.find((severity) => severities.includes(severity)) ?? "note";
}

export function compareBySeverity(
  a: Pick<Incident, "severity" | "calls">,
  b: Pick<Incident, "severity" | "calls">,
): number {
  return severityRank(a.severity) - severityRank(b.severity) || b.calls - a.calls;
}

/**
 * Merges the findings that have the same identity. The merged finding is at least as severe as each of its parts, and its
 * alert is sent at least as early.
 */
export function mergeFindings(findings: readonly Finding[]): Finding[] {
  const groups = Map.groupBy(findings, ({ identity }) => identity).values();
  const isFinal = ({ state }: Finding): number => Number(state?.isFinal === true);
  // Sort findings about in-flight calls first, because they describe the current problem, regardless of how many calls
  // failed earlier.
  const order = (a: Finding, b: Finding): number =>
    severityRank(a.severity) - severityRank(b.severity) || isFinal(a) - isFinal(b) || compareBySeverity(a, b);
  return Array.from(groups, (parts) => parts.toSorted(order).reduce(merge));
}

/** Merges two findings. The worse one provides the title. They may have unrelated causes, so both causes are shown. */
function merge(worse: Finding, other: Finding): Finding {
  const { graceMs = 0, state: _state, firstFailureAt: _firstFailureAt, ...retained } = worse;
  const impact = [worse.impact, other.impact].filter(Boolean).join("; ");
  const join = (field: "cause" | "outlook", separator: string) => {
    const texts = [...new Set([worse[field], other[field]])].filter(Boolean);
    return texts.length === 0 ? {} : { [field]: texts.join(separator) };
  };
  const starts = [worse, other].flatMap((each) => exactFailureStart(each) ?? []);
  const since = Math.min(worse.since, other.since);
  const isExact = [worse, other].every((each) => each.since > since || exactFailureStart(each) !== undefined);
  const labels = new Set(worse.actions.map(({ label }) => label));
  return {
    ...retained,
    since,
    ...(isExact && { firstFailureAt: Math.min(...starts) }),
    calls: worse.calls + other.calls,
    ...(impact === "" ? {} : { impact }),
    ...join("cause", "; also: "),
    ...join("outlook", ". "),
    graceMs: Math.min(graceMs, other.graceMs ?? 0),
    callIds: [...(worse.callIds ?? []), ...(other.callIds ?? [])],
    causes: [...(worse.causes ?? []), ...(other.causes ?? [])],
    actions: [...worse.actions, ...other.actions.filter(({ label }) => !labels.has(label))],
  };
}

export function formatHandler({ service, handler }: HandlerName): string {
  return `${service}/${handler}`;
}

export function failingIncidentKey(handler: HandlerName): string {
  return `failing ${formatHandler(handler)}`;
}

export function undoIncidentKey(handler: HandlerName): string {
  return `stuck-undo ${formatHandler(handler)}`;
}

export function shortenText(text: string): string {
  return truncateText(text.trim().replaceAll(/\s+/g, " "), TEXT_LENGTH_MAX);
}

/** Builds the URL fragment of a console page, that is, the part after "#". */
export function consoleHref(path: readonly string[], query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(query).toString();
  return `/${path.map((part) => encodeURIComponent(part.toWellFormed())).join("/")}${text === "" ? "" : `?${text}`}`;
}

/** Returns the largest group of items with the same name. */
export function largestGroup<Item>(items: readonly Item[], name: (item: Item) => string): readonly Item[] {
  return [...Map.groupBy(items, name).values()].toSorted((a, b) => b.length - a.length)[0] ?? [];
}

/**
 * Returns the exact time of a failing handler's first failure, if the finding has it. A `since` that was derived from the
 * history is the start of a five-minute interval.
 */
export function exactFailureStart({ kind, since, firstFailureAt }: Finding): number | undefined {
  return firstFailureAt ?? (kind === "failing" && since % FINE_TIER_STEP_MS !== 0 ? since : undefined);
}

// Describes the impact of an incident that has ended.

/** The stored sentence is kept if it reports completed work. A sentence about in-flight calls is no longer true. */
export function resolvedIncidentImpact(finding: Finding): Pick<Finding, "impact"> {
  const { kind, impact, calls } = finding;
  if (impact === undefined) return {};
  if (isPastTenseIncident(finding)) return { impact };
  const unit = kind === "schedule" ? "occurrence" : "call";
  return { impact: `${countNoun(calls, `${unit} was`, `${unit}s were`)} affected at the peak` };
}

/** The impact of such a finding must be worded so that it is still true after the incident has ended. */
export function isPastTenseIncident({ kind, state, requiresAcknowledgement }: Finding): boolean {
  return (
    kind === "rejected" || kind === "slowdown" || state?.isFinal === true || requiresAcknowledgement === true
  );
}
