/** `GET /incidents`: current problems, described in sentences that the console, the CLI and alerts all display. */

import type { InvocationFilter } from "../invocation-filter.ts";
import type { RepairSelection } from "./repair.ts";

/**
 * The severities, most severe first. "page": callers are affected now. "ticket": an operator must act, but not urgently.
 * "note": planned or minor.
 */
export const INCIDENT_SEVERITIES = ["page", "ticket", "note"] as const;
export type IncidentSeverity = (typeof INCIDENT_SEVERITIES)[number];

export const INCIDENT_KINDS = [
  "failing",
  "poisoned",
  "rejected",
  "undo",
  "schedule",
  "queue",
  "backlog",
  "deadlock",
  "slow-step",
  "callees",
  "slowdown",
  "paused-runs",
  "unserved",
  "server",
  "disk",
  "pause",
  "failed",
  "missed-events",
  "doubled-trigger",
] as const;
export type IncidentKind = (typeof INCIDENT_KINDS)[number];

export type IncidentAction = {
  /** The text of the button. */
  readonly label: string;
  /** The equivalent shell command. */
  readonly command: string;
  /** A command that only shows the action's plan. If there is one, it is shown to operators instead of `command`. */
  readonly dryRunCommand?: string;
  /** What the action costs or risks, in complete sentences. */
  readonly caution?: string;
} & (
  | { readonly kind: "retry" | "resume" | "move" | "cancel"; readonly filter: InvocationFilter }
  | ({
      /** The console page for the action: the part of its address after "#". */
      readonly page: string;
    } & (
      | { readonly kind: "roll-back"; readonly service: string; readonly from: string; readonly to: string }
      | { readonly kind: "pause"; readonly service: string; readonly handler?: string }
      | { readonly kind: "repair"; readonly selection: RepairSelection }
      | { readonly kind: "open" }
    ))
);

export type IncidentAcknowledgement = {
  readonly at: string;
  /** The name of the admin token, if it has one. */
  readonly by?: string;
  readonly note?: string;
};

/** Body of `POST /incidents/{id}/acknowledge`. */
export type AcknowledgeIncidentRequest = {
  readonly note?: string;
  /**
   * The incident's `calls` count that the operator last saw. If the acknowledgement would close the incident and the count
   * has grown since then, the request is rejected.
   */
  readonly calls?: number;
};

/**
 * Counts of open incidents, excluding those with severity "note". `urgent` and `canWait` count the unacknowledged incidents
 * with severity "page" and "ticket", respectively.
 */
export type IncidentCounts = {
  readonly urgent: number;
  readonly canWait: number;
  readonly acknowledged: number;
};

/** The values of one tag among the affected invocations. */
export type IncidentTagValues = {
  readonly name: string;
  readonly distinct: number;
  /** The most frequent values, each with the console page that lists its invocations. */
  readonly values: ReadonlyArray<{ readonly value: string; readonly count: number; readonly page: string }>;
};

/** An incident. Times in `title`, `impact` and `outlook` have the form "2030-01-31T21:41Z". See `localizeTimes`. */
export type Incident = {
  readonly id: string;
  readonly kind: IncidentKind;
  readonly severity: IncidentSeverity;
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  /** The name of the alert receiver, if the incident reports that a receiver is failing. */
  readonly receiver?: string;
  readonly since: string;
  /**
   * The time at which the incident was resolved. Absent while it is open. The other fields of a resolved incident describe
   * it at its peak.
   */
  readonly healedAt?: string;
  /** The id of another incident that now covers some of the affected calls. Present only with `healedAt`. */
  readonly continuedIn?: string;
  /** Set if the incident ended because its failing calls were cancelled or killed. Present only with `healedAt`. */
  readonly wasCancelled?: true;
  /** The operator's acknowledgement. It is removed if the incident gets worse. */
  readonly acknowledged?: IncidentAcknowledgement;
  /** Set if the damage is permanent. The incident then stays open until an operator acknowledges or repairs it. */
  readonly requiresAcknowledgement?: true;
  /** The title, such as "billing/charge has been failing since the release of 2030-01-31T21:41Z". */
  readonly title: string;
  /** The impact, such as "90 calls from 20 customers are failing; 90 calls to orders are blocked by them". */
  readonly impact?: string;
  /** The error, or the chain of invocations that block each other. */
  readonly cause?: string;
  /** What will happen if no action is taken. */
  readonly outlook?: string;
  /**
   * The number of affected invocations, including those that they block in the same partition. For a schedule, the number of
   * affected occurrences.
   */
  readonly calls: number;
  /** Up to 200 invocations that need manual repair. Only for steps that were not undone, and for the kind "failed". */
  readonly invocations?: readonly string[];
  /** The workflow or object key of each of `invocations` that has one, by ID. Only for the kind "failed". */
  readonly invocationKeys?: Readonly<Record<string, string>>;
  /** The names of up to 20 affected schedules. */
  readonly schedules?: readonly string[];
  readonly tags: readonly IncidentTagValues[];
  /** The console page that shows the affected calls. */
  readonly page?: string;
  /** The suggested actions. The most likely fix comes first. */
  readonly actions: readonly IncidentAction[];
};

export type IncidentReport = {
  /** When the server last checked. */
  readonly at: string;
  readonly headline: string;
  /** The open incidents, most severe first. */
  readonly open: readonly Incident[];
  /** Resolved incidents, most recent first. */
  readonly healed: readonly Incident[];
};

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/** Formats a time as it appears in incident text. */
export function formatIncidentTime(time: number): string {
  return new Date(time).toISOString().replace(/:\d\d\.\d+Z$/, "Z");
}

/**
 * Converts the times in incident text to the local time zone, such as "21:41", or "31 Jan 21:41" if the day differs from
 * `now`.
 */
export function localizeTimes(sentence: string, now: number): string {
  return sentence.replaceAll(/\b\d{4}-\d\d-\d\dT\d\d:\d\dZ/g, (time) => {
    const date = new Date(time);
    if (Number.isNaN(date.getTime())) return time;
    const clock = [date.getHours(), date.getMinutes()].map((part) => String(part).padStart(2, "0")).join(":");
    const isToday = date.toDateString() === new Date(now).toDateString();
    return isToday ? clock : `${date.getDate()} ${MONTHS[date.getMonth()]} ${clock}`;
  });
}

/** Returns text such as "from 21:41 to 23:10". Pass the result to `localizeTimes`. */
export function formatIncidentPeriod({ since, healedAt }: Pick<Incident, "since" | "healedAt">): string {
  const from = formatIncidentTime(Date.parse(since));
  return healedAt === undefined
    ? `since ${from}`
    : `from ${from} to ${formatIncidentTime(Date.parse(healedAt))}`;
}

/** Returns the reason why an incident ended as "Closed" instead of "Resolved", or undefined if it was resolved. */
export function incidentClosureReason({ continuedIn, wasCancelled }: Incident): string | undefined {
  if (continuedIn !== undefined) return `Some of its calls are still affected. See incident ${continuedIn}`;
  return wasCancelled && "Its calls were cancelled or killed. The cause may not be fixed";
}

export function incidentNeedsAttention({ severity, acknowledged }: Incident): boolean {
  return severity !== "note" && acknowledged === undefined;
}

/** Returns text such as "2 urgent, 1 non-urgent, 1 acknowledged incidents", or undefined if there are no incidents. */
export function incidentCountsText(counts: IncidentCounts | undefined): string | undefined {
  const { urgent = 0, canWait = 0, acknowledged = 0 } = counts ?? {};
  const parts = Object.entries({ urgent, "non-urgent": canWait, acknowledged }).filter(([, n]) => n > 0);
  if (parts.length === 0) return undefined;
  const list = parts.map(([name, n]) => `${n} ${name}`).join(", ");
  return `${list} ${urgent + canWait + acknowledged === 1 ? "incident" : "incidents"}`;
}

/** Returns text such as "Acknowledged by ada at 21:41: refunded by hand". Pass the result to `localizeTimes`. */
export function acknowledgementText({ at, by, note }: IncidentAcknowledgement): string {
  const who = by === undefined ? "" : ` by ${by}`;
  return `Acknowledged${who} at ${formatIncidentTime(Date.parse(at))}${note === undefined ? "" : `: ${note}`}`;
}

export const INCIDENT_EVENT_KINDS = [
  "release",
  "started",
  "detected",
  "severity",
  "alert",
  "acknowledged",
  "unacknowledged",
  "action",
  "resolved",
] as const;

export type IncidentEvent = {
  readonly at: string;
  readonly kind: (typeof INCIDENT_EVENT_KINDS)[number];
  /** A description of the event. It can contain text that an operator wrote. */
  readonly text: string;
  /** The name of the operator's admin token, if it has one. */
  readonly by?: string;
};

/** `GET /incidents/{id}`: an incident with the recorded events of its history. */
export type IncidentDetail = Incident & {
  /** The events, oldest first. */
  readonly timeline: readonly IncidentEvent[];
};
