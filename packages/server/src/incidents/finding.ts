/** The result of one check for incidents, and the helpers that all detectors share. */

import {
  INCIDENT_SEVERITIES,
  shellWord,
  shortText,
  type Incident,
  type IncidentSeverity,
} from "@holdfast/protocol";

/** Characters of a user's text in a sentence. Incidents are stored and sent. */
const TEXT_LENGTH_MAX = 400;

/** Consecutive occurrences of a schedule that were missed. `first` and `last` are their due times. */
export type MissedRange = {
  readonly schedule: string;
  readonly first: number;
  readonly last: number;
  readonly count: number;
  /** There were more than `count`. */
  readonly isMore: boolean;
};

/** What a detector needs in later checks, including after a restart. It is stored with the incident, and not shown. */
export type DetectorState = {
  /** The normal duration before a slowdown, ms. */
  readonly baselineMs?: number;
  /** The longest wait in a backlog, ms. It measures how bad the backlog is, in place of `calls`. */
  readonly waitedMs?: number;
  readonly missed?: readonly MissedRange[];
  /** The finding is about completed invocations only. */
  readonly isFinal?: true;
};

/** A reason to alert again if it appears in an incident that was already announced. */
export type AlertCause = {
  readonly id: string;
  /** A line of the alert. */
  readonly text: string;
  /** When it occurred, if that is known. It is not news if the incident was found later. */
  readonly at?: number;
};

export type Finding = Omit<
  Incident,
  "id" | "since" | "healedAt" | "continuedIn" | "wasCancelled" | "acknowledged"
> & {
  /** The same in every check that finds the same incident. */
  readonly identity: string;
  readonly since: number;
  /** The incident is only a note until it has been seen for this long, ms. */
  readonly graceMs?: number;
  /** No alert is sent. Only incidents that release 0.1.0 stored have this. */
  readonly isUnsent?: true;
  /** The affected invocations that were read, or schedules. They identify a problem that continues under another identity. */
  readonly callIds?: readonly string[];
  readonly causes?: readonly AlertCause[];
  readonly state?: DetectorState;
};

/** An incident that is not closed yet, with its most recent finding. */
export type Known = {
  readonly since: number;
  readonly finding: Finding;
  readonly acknowledgedAt?: number;
};

export type Handler = { readonly service: string; readonly handler: string };

/** Lower is worse. */
export function rank(severity: IncidentSeverity): number {
  return INCIDENT_SEVERITIES.indexOf(severity);
}

export function worstOf(...severities: readonly IncidentSeverity[]): IncidentSeverity {
  return INCIDENT_SEVERITIES.find((severity) => severities.includes(severity)) ?? "note";
}

export function worstFirst(
  a: Pick<Incident, "severity" | "calls">,
  b: Pick<Incident, "severity" | "calls">,
): number {
  return rank(a.severity) - rank(b.severity) || b.calls - a.calls;
}

/** Returns one finding for each identity. A merged finding is at least as severe, and is sent at least as early, as each of its parts. */
export function mergeFindings(findings: readonly Finding[]): Finding[] {
  const groups = Map.groupBy(findings, ({ identity }) => identity).values();
  const isFinal = ({ state }: Finding): number => Number(state?.isFinal === true);
  // Open calls show what is wrong now, however many calls have failed before.
  const order = (a: Finding, b: Finding): number =>
    rank(a.severity) - rank(b.severity) || isFinal(a) - isFinal(b) || worstFirst(a, b);
  return Array.from(groups, (parts) => parts.toSorted(order).reduce(merge));
}

/** The worse finding provides the title. The parts may have unrelated causes, so both are shown. */
function merge(worse: Finding, other: Finding): Finding {
  const { graceMs = 0, state: _state, ...kept } = worse;
  const impact = [worse.impact, other.impact].filter(Boolean).join("; ");
  const join = (field: "cause" | "outlook", separator: string) => {
    const texts = [...new Set([worse[field], other[field]])].filter(Boolean);
    return texts.length === 0 ? {} : { [field]: texts.join(separator) };
  };
  const labels = new Set(worse.actions.map(({ label }) => label));
  return {
    ...kept,
    since: Math.min(worse.since, other.since),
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

export function nameOf({ service, handler }: Handler): string {
  return `${service}/${handler}`;
}

export function failingIdentity(handler: Handler): string {
  return `failing ${nameOf(handler)}`;
}

export function stuckUndoIdentity(handler: Handler): string {
  return `stuck-undo ${nameOf(handler)}`;
}

export function short(text: string): string {
  return shortText(text.trim().replaceAll(/\s+/g, " "), TEXT_LENGTH_MAX);
}

/** The part after "#" in the address of a console page. */
export function pageOf(path: readonly string[], query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(query).toString();
  return `/${path.map((part) => encodeURIComponent(part.toWellFormed())).join("/")}${text === "" ? "" : `?${text}`}`;
}

export function command(...words: readonly string[]): string {
  return ["holdfast", ...words].map(shellWord).join(" ");
}

/** The largest group of items with the same name. */
export function mostCommon<Item>(items: readonly Item[], name: (item: Item) => string): readonly Item[] {
  return [...Map.groupBy(items, name).values()].toSorted((a, b) => b.length - a.length)[0] ?? [];
}
