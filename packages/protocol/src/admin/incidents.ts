/** `GET /incidents`: what is wrong, in sentences that the console, the command line and alerts all show. */

import type { InvocationFilter } from "../invocation-filter.ts";

/** Worst first. "page": callers notice now. "ticket": it needs someone, and can wait for the morning. "note": planned, or small. */
export const INCIDENT_SEVERITIES = ["page", "ticket", "note"] as const;
export type IncidentSeverity = (typeof INCIDENT_SEVERITIES)[number];

export type IncidentKind =
  | "failing"
  | "poisoned"
  | "queue"
  | "deadlock"
  | "slow-step"
  | "paused-runs"
  | "unserved"
  | "server"
  | "disk"
  | "pause";

export type IncidentAction = {
  /** On the button. */
  readonly label: string;
  /** The same in a shell. */
  readonly command: string;
} & (
  | { readonly kind: "retry" | "resume" | "move" | "cancel"; readonly filter: InvocationFilter }
  | ({
      /** The page of the console where it is done: what follows "#" in its address. */
      readonly page: string;
    } & (
      | { readonly kind: "roll-back"; readonly service: string; readonly from: string; readonly to: string }
      | { readonly kind: "pause"; readonly service: string }
      | { readonly kind: "open" }
    ))
);

/** The values of one tag among those who are hit. */
export type HitTag = {
  readonly name: string;
  readonly distinct: number;
  /** The most frequent ones, each with the page that lists its invocations. */
  readonly values: ReadonlyArray<{ readonly value: string; readonly count: number; readonly page: string }>;
};

/** `title`, `impact` and `outlook` name times as "2030-01-31T21:41Z": see `withClockTimes`. */
export type Incident = {
  readonly id: string;
  readonly kind: IncidentKind;
  readonly severity: IncidentSeverity;
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  /** Name of the alert receiver, if the incident is about its failure. */
  readonly receiver?: string;
  readonly since: string;
  /** Absent while it lasts. One that has healed is described as it was at its worst. */
  readonly healedAt?: string;
  /** "billing/charge fails since the release of 2030-01-31T21:41Z" */
  readonly title: string;
  /** Who is hit: "90 calls of 20 customers fail; 90 of orders wait behind them". */
  readonly impact?: string;
  /** The error, or who blocks whom. */
  readonly cause?: string;
  /** What happens if nobody acts. */
  readonly outlook?: string;
  /** Invocations that are hit, with those that wait behind them. */
  readonly calls: number;
  readonly tags: readonly HitTag[];
  /** The page that shows them. */
  readonly page?: string;
  /** The likeliest way out first. */
  readonly actions: readonly IncidentAction[];
};

export type IncidentReport = {
  /** When the server looked. */
  readonly at: string;
  readonly headline: string;
  /** Worst first. */
  readonly open: readonly Incident[];
  /** The last to heal first. */
  readonly healed: readonly Incident[];
};

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/** A time as the sentences of incidents have it. */
export function sentenceTime(time: number): string {
  return new Date(time).toISOString().replace(/:\d\d\.\d+Z$/, "Z");
}

/** A sentence of an incident with its times in the reader's time zone: "21:41", and on another day than `now` "31 Jan 21:41". */
export function withClockTimes(sentence: string, now: number): string {
  return sentence.replaceAll(/\b\d{4}-\d\d-\d\dT\d\d:\d\dZ/g, (time) => {
    const date = new Date(time);
    if (Number.isNaN(date.getTime())) return time;
    const clock = [date.getHours(), date.getMinutes()].map((part) => String(part).padStart(2, "0")).join(":");
    const isToday = date.toDateString() === new Date(now).toDateString();
    return isToday ? clock : `${date.getDate()} ${MONTHS[date.getMonth()]} ${clock}`;
  });
}

/** "from 21:41 to 23:10", before `withClockTimes`. */
export function incidentTimes({ since, healedAt }: Pick<Incident, "since" | "healedAt">): string {
  const from = sentenceTime(Date.parse(since));
  return healedAt === undefined ? `since ${from}` : `from ${from} to ${sentenceTime(Date.parse(healedAt))}`;
}
