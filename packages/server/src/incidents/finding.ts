/** What one look finds, and the words and actions that several kinds of findings share. */

import { shellWord, shortText, type Incident, type IncidentAction } from "@holdfast/protocol";

/** Characters of a user's text in a sentence. Incidents are stored and sent. */
const TEXT_LENGTH_MAX = 400;

export type Finding = Omit<Incident, "id" | "since" | "healedAt"> & {
  /** The same in every look that finds the same incident. */
  readonly identity: string;
  readonly since: number;
  /** It is only a note until it has been seen for this long, ms. */
  readonly graceMs?: number;
  /** No alert is sent. */
  readonly isUnsent?: true;
};

export type Handler = { readonly service: string; readonly handler: string };

export function nameOf({ service, handler }: Handler): string {
  return `${service}/${handler}`;
}

export function short(text: string): string {
  return shortText(text.trim().replaceAll(/\s+/g, " "), TEXT_LENGTH_MAX);
}

/** What follows "#" in the address of a page of the console. */
export function pageOf(path: readonly string[], query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(query).toString();
  return `/${path.map((part) => encodeURIComponent(part.toWellFormed())).join("/")}${text === "" ? "" : `?${text}`}`;
}

export function command(...words: readonly string[]): string {
  return ["holdfast", ...words].map(shellWord).join(" ");
}

export function openAction(label: string, page: string, ...words: readonly string[]): IncidentAction {
  return { kind: "open", label, page, command: command(...words) };
}

const ON_MANY = {
  retry: { label: "Try now", status: ["backing-off"], more: [] },
  resume: { label: "Resume", status: ["paused"], more: [] },
  move: { label: "Move to the present code", status: ["backing-off", "paused"], more: ["--on", "latest"] },
} as const;

export function resumeAction(
  kind: keyof typeof ON_MANY,
  of: Partial<Handler> & { readonly deployment?: string },
): IncidentAction {
  const { label, status, more } = ON_MANY[kind];
  const options = Object.entries(of).flatMap(([name, value]) => [`--${name}`, value]);
  const line = command("invocations", "resume", ...options, "--status", status.join(), ...more);
  return { kind, label, filter: { ...of, status }, command: line };
}

export function cancelAction(label: string, id: string): IncidentAction {
  return { kind: "cancel", label, filter: { ids: [id] }, command: command("invocations", "cancel", id) };
}

export function describeAction(label: string, id: string): IncidentAction {
  return openAction(label, pageOf(["invocations", id]), "invocations", "describe", id);
}

export function pauseAction(service: string): IncidentAction {
  return {
    kind: "pause",
    service,
    label: `Pause ${service}`,
    page: pageOf(["services", service]),
    command: command("services", "pause", service, "--because", "it fails"),
  };
}

/** The largest group of those with the same name. */
export function mostCommon<Item>(items: readonly Item[], name: (item: Item) => string): readonly Item[] {
  return [...Map.groupBy(items, name).values()].toSorted((a, b) => b.length - a.length)[0] ?? [];
}
