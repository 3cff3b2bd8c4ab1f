/**
 * Turns the findings of one look after another into incidents with a beginning and an end, and says what people have to be told.
 *
 * A finding is shown at once, and counts when it has lasted a minute: from then on it is a document of the engine, which a restart and
 * another leader find. It is shown as healed as soon as it is missing, but only after five quiet minutes is it over: if it comes back
 * before, it is the same incident, and nobody is told anything. While it lasts, its severity only rises.
 */

import { hashText, type DocumentChange, type Tables } from "@holdfast/engine";
import { DAY, INCIDENT_SEVERITIES, MINUTE, type Incident, type IncidentSeverity } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import { documentsUnder } from "../engine/documents.ts";
import { type Finding } from "./finding.ts";

const COUNTS_AFTER_MS = MINUTE;
const NOTE_COUNTS_AFTER_MS = 5 * MINUTE;
const QUIET_MS = 5 * MINUTE;
/** An incident that grows is stored again after this time. */
const STORED_FOR_MS = 5 * MINUTE;
/** Incidents that are not over. Notes get only half of the places. */
const LASTING_MAX = 200;
const OVER_MAX = 100;
const OVER_KEPT_MS = 30 * DAY;
const PREFIX = "incidents/";

/** Stored as JSON. */
type Entry = {
  readonly id: string;
  readonly seenAt: number;
  since: number;
  severity: IncidentSeverity;
  /** When it got this severity. */
  risenAt: number;
  /** The finding with the most calls. */
  worst: Finding;
  /** The severity with which it counts, and when it was stored last. Absent before it counts. */
  counted?: IncidentSeverity;
  storedAt?: number;
  healedAt?: number | undefined;
  isOver?: true;
};

export type News = { readonly event: "began" | "worsened" | "healed"; readonly incident: Incident };
export type Update = { readonly news: readonly News[]; readonly changes: readonly DocumentChange[] };

export class Ledger {
  /** By identity. */
  readonly #lasting = new Map<string, Entry>();
  /** What the last look found, by identity. */
  #found: ReadonlyMap<string, Finding> = new Map();
  /** The last to heal first. */
  #over: Entry[] = [];
  readonly #grown = new Set<Entry>();
  readonly #startedAt: number;

  constructor(tables: Tables, now: number) {
    this.#startedAt = now;
    for (const { text } of documentsUnder(tables, PREFIX, 2 * (LASTING_MAX + OVER_MAX))) {
      const entry = JSON.parse(text) as Entry;
      if (entry.isOver === true) this.#over.push(entry);
      else this.#lasting.set(entry.worst.identity, entry);
    }
    this.#over.sort(lastHealedFirst);
  }

  /** Since when those last that are not over, by identity. */
  known(): ReadonlyMap<string, number> {
    return new Map(Array.from(this.#lasting, ([identity, { since }]) => [identity, since]));
  }

  /** The caller stores the changes, in one record with what it sends. */
  update(findings: readonly Finding[], now: number): Update {
    const [news, changes] = [[] as News[], [] as DocumentChange[]];
    this.#found = new Map(findings.map((finding) => [finding.identity, finding]));
    for (const finding of findings.toSorted(worstFirst)) this.#see(finding, now);
    for (const [identity, entry] of this.#lasting) {
      const before = { ...entry };
      const isFound = this.#found.has(identity);
      // It had lasted before it was first seen, as after a start. Who has just mended it finds it among the healed; nobody is told.
      if (!isFound && entry.severity !== "note" && entry.seenAt - entry.since >= COUNTS_AFTER_MS)
        entry.counted ??= "note";
      if (!isFound && (entry.counted === undefined || this.#hasBecomeWorse(entry))) {
        this.#lasting.delete(identity);
        if (entry.counted !== undefined) changes.push({ key: PREFIX + entry.id, text: undefined });
        continue;
      }
      const event = isFound ? this.#goOn(entry, now) : this.#heal(entry, now);
      if (event !== undefined && entry.counted !== "note" && entry.worst.isUnsent !== true)
        news.push({ event, incident: this.#incidentOf(entry) });
      const isStale = this.#grown.has(entry) && now - (entry.storedAt ?? now) >= STORED_FOR_MS;
      if (
        entry.counted === undefined ||
        (event === undefined && before.healedAt === entry.healedAt && !isStale)
      )
        continue;
      entry.storedAt = now;
      this.#grown.delete(entry);
      changes.push({ key: PREFIX + entry.id, text: JSON.stringify(entry) });
    }
    for (const entry of this.#grown)
      if (this.#lasting.get(entry.worst.identity) !== entry) this.#grown.delete(entry);
    return { news, changes: [...changes, ...this.#forgetOld(now)] };
  }

  open(): Incident[] {
    const open = [...this.#lasting.values()].filter(({ healedAt }) => healedAt === undefined);
    return open.map((entry) => this.#incidentOf(entry)).toSorted(worstFirst);
  }

  healed(): Incident[] {
    const quiet = [...this.#lasting.values()].filter(({ healedAt }) => healedAt !== undefined);
    return [...quiet.toSorted(lastHealedFirst), ...this.#over].map((entry) => this.#incidentOf(entry));
  }

  /** Those that count and are not over, with the severity that was told. */
  counting(): Incident[] {
    return [...this.#lasting.values()]
      .flatMap((entry) =>
        entry.counted === undefined ? [] : [{ ...this.#incidentOf(entry), severity: entry.counted }],
      )
      .toSorted(worstFirst);
  }

  /** The incidents whose beginning was reported in `news`, and whose end was not. */
  alerting(): Incident[] {
    const entries = [...this.#lasting.values()];
    const unsent = new Set(entries.filter(({ worst }) => worst.isUnsent).map(({ id }) => id));
    return this.counting().filter(({ id, severity }) => severity !== "note" && !unsent.has(id));
  }

  #see(finding: Finding, now: number): void {
    const { identity, since, graceMs = 0 } = finding;
    let entry = this.#lasting.get(identity);
    if (entry === undefined) {
      if (this.#lasting.size >= (finding.severity === "note" ? LASTING_MAX / 2 : LASTING_MAX)) return;
      const id = `inc_${hashText(`${identity} ${now}`).toString(36)}`;
      entry = { id, seenAt: now, since, severity: "note", risenAt: now, worst: finding };
      this.#lasting.set(identity, entry);
    }
    entry.since = Math.min(entry.since, since);
    if (finding.calls > entry.worst.calls) this.#grown.add(entry);
    if (finding.calls >= entry.worst.calls) entry.worst = finding;
    if (now - entry.seenAt >= graceMs && rank(finding.severity) < rank(entry.severity)) {
      if (entry.severity === (entry.counted ?? "note")) entry.risenAt = now;
      entry.severity = finding.severity;
    }
  }

  #goOn(entry: Entry, now: number): News["event"] | undefined {
    // A severity counts only when it has lasted without a break.
    if (entry.healedAt !== undefined) entry.risenAt = now;
    entry.healedAt = undefined;
    const { counted, severity, risenAt, worst } = entry;
    const waitMs = severity !== "note" ? COUNTS_AFTER_MS : worst.kind === "pause" ? 0 : NOTE_COUNTS_AFTER_MS;
    if (counted === severity || now - risenAt < waitMs) return undefined;
    entry.counted = severity;
    return counted === "ticket" ? "worsened" : "began";
  }

  #heal(entry: Entry, now: number): News["event"] | undefined {
    entry.healedAt ??= now;
    // A server that has just started does not know yet who is away.
    if (now - Math.max(entry.healedAt, this.#startedAt) < QUIET_MS) return undefined;
    entry.isOver = true;
    this.#lasting.delete(entry.worst.identity);
    this.#over.unshift(entry);
    return "healed";
  }

  /** The first calls that fail are a few poisoned ones. They have not healed when it turns out that all fail. */
  #hasBecomeWorse({ worst: { kind, service, handler }, counted }: Entry): boolean {
    if (kind !== "poisoned" || counted !== "note") return false;
    return [...this.#found.values()].some(
      (one) => one.kind === "failing" && one.service === service && one.handler === handler,
    );
  }

  /** Notes go first, so that many small things do not push out what matters. */
  #forgetOld(now: number): DocumentChange[] {
    const young = this.#over.filter(({ healedAt = now }) => now - healedAt < OVER_KEPT_MS);
    const isNote = ({ counted }: Entry): number => Number(counted === "note");
    const kept = new Set(young.toSorted((a, b) => isNote(a) - isNote(b)).slice(0, OVER_MAX));
    const old = this.#over.filter((entry) => !kept.has(entry));
    this.#over = this.#over.filter((entry) => kept.has(entry));
    return old.map(({ id }) => ({ key: PREFIX + id, text: undefined }));
  }

  #incidentOf({ id, since, severity, worst, healedAt }: Entry): Incident {
    const finding = healedAt === undefined ? (this.#found.get(worst.identity) ?? worst) : worst;
    const { identity: _identity, graceMs: _grace, isUnsent: _isUnsent, ...told } = finding;
    const incident = { id, ...told, severity, since: iso(since) };
    if (healedAt === undefined) return incident;
    const { outlook: _outlook, ...past } = incident;
    return { ...past, healedAt: iso(healedAt), actions: [] };
  }
}

function rank(severity: IncidentSeverity): number {
  return INCIDENT_SEVERITIES.indexOf(severity);
}

function worstFirst(
  a: Pick<Incident, "severity" | "calls">,
  b: Pick<Incident, "severity" | "calls">,
): number {
  return rank(a.severity) - rank(b.severity) || b.calls - a.calls;
}

function lastHealedFirst(a: Entry, b: Entry): number {
  return (b.healedAt ?? 0) - (a.healedAt ?? 0);
}
