/**
 * Turns the findings of successive checks into incidents with a start and an end, and decides which events to announce.
 *
 * A finding is shown as an incident immediately. After a minute, the incident is announced, and is stored so that it
 * survives a restart or a change of leader. The incident is shown as resolved as soon as a check no longer finds it, but is
 * closed only after five more minutes. If the finding recurs before then, the same incident continues and nothing is
 * announced. The severity of an open incident only rises. A new cause is announced as "worsened".
 *
 * An incident also ends if its calls now belong to another incident. It then refers to the other incident, and is not
 * reported as resolved. An incident whose failing calls were cancelled or killed is not reported as resolved either.
 *
 * A finding with `requiresAcknowledgement` is stored and announced immediately, and an acknowledgement closes its incident.
 * Until then, the detector repeats the finding in every check.
 */

import { wasTerminated, hashText, type DocumentChange, type Tables } from "@holdfast/engine";
import {
  DAY,
  HoldfastError,
  MINUTE,
  type AcknowledgeIncidentRequest,
  type Incident,
  type IncidentKind,
} from "@holdfast/protocol";

import type { TimelineEvent } from "../../admin/index.ts";
import { toIso } from "../../base/index.ts";
import { listDocuments } from "../../runtime/index.ts";
import { forgetEndedCauses, markCausesAlerted, takeNewAlertCauses } from "./cause-alerts.ts";
import {
  exactFailureStart,
  type Finding,
  type KnownIncident,
  mergeFindings,
  resolvedIncidentImpact,
  severityRank,
  compareBySeverity,
} from "./finding.ts";
import {
  incidentFirstFailureAt,
  INCIDENT_CODEC,
  INCIDENT_KEY_PREFIX,
  toIncidentDocumentChange,
  incidentRemovalChange,
  type StoredIncident,
} from "./ledger-entry.ts";
import { withRepairSuggestion } from "./repair-suggestion.ts";
import { ackTimelineEvent, storedIncidentEvents, addTimelineEvent, severityEvent } from "./timeline.ts";

const COUNTS_AFTER_MS = MINUTE;
const NOTE_COUNTS_AFTER_MS = 5 * MINUTE;
const QUIET_MS = 5 * MINUTE;
/** The interval at which a growing incident is written to storage again. */
const STORED_FOR_MS = 5 * MINUTE;
/**
 * The maximum number of unclosed incidents, beyond which new findings are ignored. The limit depends on the finding's
 * severity, so minor incidents never crowd out a more severe one.
 */
const ONGOING_MAX = { note: 100, ticket: 200, page: 400 };
/** The number of call IDs kept per incident. They are used to detect that the calls now belong to another incident. */
const CALL_IDS_MAX = 20;
/** The kinds of incident whose cause is not fixed by cancelling the affected calls. */
const CAUSE_OUTSIDE_CALLS: ReadonlySet<IncidentKind> = new Set(["failing", "poisoned", "unserved"]);
const CLOSED_MAX = 100;
export const CLOSED_RETENTION_MS = 30 * DAY;
/** An acknowledged incident counts as worse once its call count has grown by this factor, and by at least this number. */
const WORSE_FACTOR = 5;
const WORSE_CALLS_MIN = 10;

export type IncidentNotice = {
  readonly event: "began" | "worsened" | "acknowledged" | "unacknowledged" | "healed";
  /** The number of the event within its incident, starting at 1. The same kind of event can occur more than once. */
  readonly sequence: number;
  readonly incident: Incident;
  /** Describes the causes that made the incident worse. */
  readonly newCauses?: readonly string[];
};
type Event = Pick<IncidentNotice, "event" | "newCauses">;
/** The caller stores `changes` in the same record as the alerts for `news`. */
export type IncidentLedgerDelta = { readonly news: IncidentNotice[]; readonly changes: DocumentChange[] };
/**
 * A change that has been prepared but not applied. Call `apply` once `change` is durable, and do not call `update` in
 * between.
 */
export type PendingIncidentChange = { readonly change: DocumentChange; readonly apply: () => void };

export class IncidentLedger {
  /** Errors of the documents that could not be read. Those documents are left unchanged. */
  readonly unreadable: HoldfastError[] = [];
  /** The incidents that are not closed, by identity. */
  readonly #ongoing = new Map<string, StoredIncident>();
  /** The findings of the last check, by identity. */
  #found = new Map<string, Finding>();
  /** The id of the worst incident that affects an invocation, as of the last check. */
  readonly #incidentOfCall = new Map<string, string>();
  /** Closed incidents, most recently resolved first. */
  #over: StoredIncident[] = [];
  readonly #grown = new WeakSet<StoredIncident>();
  readonly #tables: Tables;
  readonly #startedAt: number;
  readonly #prefix: string;

  constructor(tables: Tables, now: number, prefix: string = INCIDENT_KEY_PREFIX) {
    this.#tables = tables;
    this.#prefix = prefix;
    this.#startedAt = now;
    for (const { key, text } of listDocuments(tables, prefix, 2 * (ONGOING_MAX.page + CLOSED_MAX))) {
      const entry = INCIDENT_CODEC.tryRead(key, text);
      if (entry instanceof HoldfastError) this.unreadable.push(entry);
      else if (entry.isOver === true) this.#over.push(entry);
      else this.#ongoing.set(entry.worst.identity, entry);
    }
    this.#over.sort(lastResolvedFirst);
  }

  /** Returns the incidents that are not closed, by identity. */
  known(): ReadonlyMap<string, KnownIncident> {
    return new Map(
      Array.from(this.#ongoing, ([identity, { since, worst, callIds = [], acknowledgement }]) => {
        const acknowledged = acknowledgement === undefined ? {} : { acknowledgedAt: acknowledgement.at };
        return [
          identity,
          {
            since,
            finding: this.#found.get(identity) ?? { ...worst, callIds },
            ...acknowledged,
          },
        ];
      }),
    );
  }

  /** Returns the most recent finding of each open incident. */
  openFindings(): Finding[] {
    return [...this.known()].flatMap(([identity, { finding }]) =>
      this.#ongoing.get(identity)?.healedAt === undefined ? [finding] : [],
    );
  }

  /** Throws `incident-not-found`. */
  identityOf(id: string): string {
    return this.#entry(id).worst.identity;
  }

  /** Returns the time at which an incident with this identity was last closed, or 0 if none is retained. */
  closedAt(identity: string): number {
    return this.#over.find(({ worst }) => worst.identity === identity)?.healedAt ?? 0;
  }

  /** Returns the finding that an operator last closed with an acknowledgement, if its incident is retained. */
  acknowledgedFinding(identity: string): Finding | undefined {
    return this.#over.find(
      ({ worst, acknowledgement }) => worst.identity === identity && acknowledgement !== undefined,
    )?.worst;
  }

  update(all: readonly Finding[], now: number): IncidentLedgerDelta {
    const update: IncidentLedgerDelta = { news: [], changes: [] };
    const findings = mergeFindings(all);
    this.#found = new Map(findings.map((finding) => [finding.identity, finding]));
    this.#incidentOfCall.clear();
    for (const [identity, entry] of this.#ongoing) forgetEndedCauses(entry, this.#found.get(identity), now);
    for (const finding of findings.toSorted(compareBySeverity)) this.#observe(finding, now);
    for (const [identity, entry] of this.#ongoing) {
      const before = { ...entry };
      const isFound = this.#found.has(identity);
      // The problem has ended, but had already lasted a while when it was first seen, for example after startup. Record it
      // as resolved without sending an alert.
      if (!isFound && entry.severity !== "note" && entry.seenAt - entry.since >= COUNTS_AFTER_MS)
        entry.counted ??= "note";
      if (!isFound && (entry.counted === undefined || this.#hasBecomeFailing(entry))) {
        this.#ongoing.delete(identity);
        if (entry.storedAt !== undefined) update.changes.push(incidentRemovalChange(entry, this.#prefix));
        continue;
      }
      const event = isFound ? this.#continue(entry, now) : this.#resolve(entry, now);
      if (event !== undefined) this.#announce(update, event, entry);
      const storedForMs = entry.worst.requiresAcknowledgement === true ? 0 : STORED_FOR_MS;
      const isChanged =
        event !== undefined ||
        before.healedAt !== entry.healedAt ||
        before.acknowledgement !== entry.acknowledgement ||
        (this.#grown.has(entry) && now - (entry.storedAt ?? now) >= storedForMs);
      if (isChanged && (entry.counted ?? entry.storedAt) !== undefined) this.#store(update, entry, now);
    }
    update.changes.push(...this.#forgetOld(now));
    return update;
  }

  /**
   * Announces changed acknowledgements, and closes acknowledged incidents that have `requiresAcknowledgement`. This method
   * also runs before every check, because the process can crash after storing an acknowledgement and before calling it.
   */
  followAcknowledgements(now: number): IncidentLedgerDelta {
    const update: IncidentLedgerDelta = { news: [], changes: [] };
    for (const entry of this.#ongoing.values()) {
      const { acknowledgement, isAcknowledgementSent = false, counted = "note", worst } = entry;
      const isAcknowledged = acknowledgement !== undefined;
      if (isAcknowledged && worst.requiresAcknowledgement === true) {
        entry.healedAt = acknowledgement.at;
        this.#close(entry);
        this.#announce(update, { event: "healed" }, entry);
      } else if (isAcknowledged !== isAcknowledgementSent && counted !== "note") {
        entry.isAcknowledgementSent = isAcknowledged;
        this.#announce(update, { event: isAcknowledged ? "acknowledged" : "unacknowledged" }, entry);
      } else continue;
      this.#store(update, entry, now);
    }
    return update;
  }

  /**
   * Prepares the change that sets an acknowledgement, or removes it if `request` is undefined. Returns undefined if there is
   * nothing to change. `removedBy` names the operator who removes it.
   */
  prepareAcknowledgement(
    id: string,
    request: (AcknowledgeIncidentRequest & { readonly by?: string }) | undefined,
    now: number,
    removedBy?: string,
  ): PendingIncidentChange | undefined {
    const entry = this.#entry(id);
    const { severity, calls, healedAt, requiresAcknowledgement: isClosedByIt } = this.#incidentOf(entry);
    const changed = (reason: string): HoldfastError => new HoldfastError("incident-changed", { id, reason });
    const isAcknowledged = entry.acknowledgement !== undefined;
    if (request === undefined ? !isAcknowledged : isAcknowledged && healedAt !== undefined) return undefined;
    if (healedAt !== undefined && !(isAcknowledged && isClosedByIt)) throw changed("is already resolved");
    const newer = entry.isOver === true ? this.#ongoing.get(entry.worst.identity) : undefined;
    if (newer !== undefined) throw changed(`cannot be reopened while the newer incident ${newer.id} is open`);
    const { calls: seen = calls, ...input } = request ?? {};
    if (isClosedByIt && calls > seen) throw changed(`has grown from ${seen} to ${calls} calls`);
    const next: StoredIncident = {
      ...entry,
      acknowledgement: request && { ...input, at: now, severity, calls },
      storedAt: now,
      ...(entry.isOver === true ? { isOver: undefined, healedAt: undefined, counted: undefined } : {}),
    };
    const by = removedBy === undefined ? {} : { by: removedBy };
    const removal = { at: now, kind: "unacknowledged", text: "Acknowledgement removed", ...by } as const;
    addTimelineEvent(
      next,
      next.acknowledgement === undefined ? removal : ackTimelineEvent(next.acknowledgement),
    );
    const apply = (): void => {
      if (entry.isOver === true) this.#found.delete(entry.worst.identity);
      this.#over = this.#over.filter((one) => one !== entry);
      this.#ongoing.set(next.worst.identity, next);
    };
    return { change: toIncidentDocumentChange(next, this.#prefix), apply };
  }

  /** Returns the incident with this ID. Throws `incident-not-found`. */
  get(id: string): Incident {
    return this.#incidentOf(this.#entry(id));
  }

  /** Returns the events of an incident, in no particular order. Throws `incident-not-found`. */
  events(id: string): readonly TimelineEvent[] {
    const entry = this.#entry(id);
    return storedIncidentEvents(entry, this.#incidentOf(entry));
  }

  /** Adds an event to the timeline of an incident, unless the incident is no longer retained. */
  record(id: string, event: TimelineEvent, now: number): IncidentLedgerDelta {
    const update: IncidentLedgerDelta = { news: [], changes: [] };
    const entry = this.#find(id);
    if (entry === undefined) return update;
    addTimelineEvent(entry, event);
    this.#store(update, entry, now);
    return update;
  }

  open(): Incident[] {
    const open = [...this.#ongoing.values()].filter(({ healedAt }) => healedAt === undefined);
    return open.map((entry) => this.#incidentOf(entry)).toSorted(compareBySeverity);
  }

  healed(): Incident[] {
    const quiet = [...this.#ongoing.values()].filter(({ healedAt }) => healedAt !== undefined);
    return [...quiet, ...this.#over].toSorted(lastResolvedFirst).map((entry) => this.#incidentOf(entry));
  }

  /** Returns the incidents that have been announced and are not closed, with their announced severity. */
  counting(): Incident[] {
    return [...this.#ongoing.values()]
      .flatMap((entry) =>
        entry.counted === undefined ? [] : [{ ...this.#incidentOf(entry), severity: entry.counted }],
      )
      .toSorted(compareBySeverity);
  }

  /** Returns the incidents whose start has been reported in `news`, but whose end has not. */
  alerting(): Incident[] {
    const entries = [...this.#ongoing.values()];
    const unsent = new Set(entries.filter(({ worst }) => worst.isUnsent).map(({ id }) => id));
    return this.counting().filter(({ id, severity }) => severity !== "note" && !unsent.has(id));
  }

  #find(id: string): StoredIncident | undefined {
    return [...this.#ongoing.values(), ...this.#over].find((one) => one.id === id);
  }

  #entry(id: string): StoredIncident {
    const entry = this.#find(id);
    if (entry === undefined) throw new HoldfastError("incident-not-found", { id });
    return entry;
  }

  #observe(found: Finding, now: number): void {
    const { callIds = [], causes: _causes, firstFailureAt: _firstFailureAt, ...finding } = found;
    const firstFailureAt = exactFailureStart(found);
    const { identity, since, graceMs = 0, requiresAcknowledgement } = finding;
    let entry = this.#ongoing.get(identity);
    if (entry === undefined) {
      if (this.#ongoing.size >= ONGOING_MAX[requiresAcknowledgement ? "page" : finding.severity]) return;
      const id = `inc_${hashText(`${identity} ${now} ${this.#over[0]?.id}`).toString(36)}`;
      entry = { id, seenAt: now, since, severity: "note", risenAt: now, worst: finding };
      this.#ongoing.set(identity, entry);
    }
    entry.since = Math.min(entry.since, since);
    if (firstFailureAt !== undefined)
      entry.firstFailureAt = Math.min(entry.firstFailureAt ?? Infinity, firstFailureAt);
    entry.callIds = callIds.slice(0, CALL_IDS_MAX);
    for (const id of callIds) if (!this.#incidentOfCall.has(id)) this.#incidentOfCall.set(id, entry.id);
    // The list of invocations to repair can also shrink, and an acknowledgement applies to the current list.
    const hasNewList =
      finding.invocations?.join() !== entry.worst.invocations?.join() ||
      listedIds(finding).join() !== listedIds(entry.worst).join();
    if (hasNewList || extentOf(finding) > extentOf(entry.worst)) this.#grown.add(entry);
    if (hasNewList || extentOf(finding) >= extentOf(entry.worst)) entry.worst = finding;
    if (now - entry.seenAt >= graceMs && severityRank(finding.severity) < severityRank(entry.severity)) {
      if (entry.severity === (entry.counted ?? "note")) entry.risenAt = now;
      entry.severity = finding.severity;
      addTimelineEvent(entry, severityEvent(finding.severity, now));
    }
  }

  #continue(entry: StoredIncident, now: number): Event | undefined {
    // A severity is announced only once it has lasted without interruption.
    if (entry.healedAt !== undefined) {
      entry.risenAt = now;
      addTimelineEvent(entry, {
        at: entry.healedAt,
        kind: "resolved",
        text: "The problem stopped temporarily",
      });
      addTimelineEvent(entry, { at: now, kind: "detected", text: "The problem returned" });
    }
    entry.healedAt = undefined;
    entry.continuedIn = undefined;
    entry.wasCancelled = undefined;
    const { counted, severity, risenAt, worst } = entry;
    const finding: Finding = this.#found.get(worst.identity) ?? worst;
    const { causes = [] } = finding;
    const isAnnounced = counted === severity && severity !== "note";
    const newCauses = [
      ...new Set(isAnnounced ? takeNewAlertCauses(entry, causes, now).map(({ text }) => text) : []),
    ];
    const hasWorsened = newCauses.length > 0 || isWorseThanAcknowledged(entry, finding);
    if (hasWorsened && entry.acknowledgement !== undefined)
      addTimelineEvent(entry, {
        at: now,
        kind: "unacknowledged",
        text: "Acknowledgement removed, because the incident got worse",
      });
    if (hasWorsened) Object.assign(entry, { acknowledgement: undefined, isAcknowledgementSent: false });
    if (counted === severity) return hasWorsened ? { event: "worsened", newCauses } : undefined;
    if (now - risenAt < announcedAfterMs(entry)) return undefined;
    entry.counted = severity;
    markCausesAlerted(entry, causes);
    // This event notifies responders again, so an acknowledgement that still applies must be sent again after it.
    entry.isAcknowledgementSent = false;
    return { event: counted === "ticket" ? "worsened" : "began" };
  }

  #resolve(entry: StoredIncident, now: number): Event | undefined {
    entry.healedAt ??= now;
    entry.pendingCause = undefined;
    entry.continuedIn = entry.callIds?.map((id) => this.#incidentOfCall.get(id)).find(Boolean);
    if (this.#wereCallsCancelled(entry)) entry.wasCancelled = true;
    // Measure the quiet period from no earlier than startup, because a server that has just started does not know yet which
    // deployments are unreachable.
    if (now - Math.max(entry.healedAt, this.#startedAt) < QUIET_MS) return undefined;
    this.#close(entry);
    return { event: "healed" };
  }

  /**
   * Returns true if the incident's calls were cancelled or killed. `callIds` also includes blocked callers, whose outcome is
   * ignored.
   */
  #wereCallsCancelled({ worst: { kind, service, handler }, callIds = [] }: StoredIncident): boolean {
    if (!CAUSE_OUTSIDE_CALLS.has(kind)) return false;
    let isCancelled = false;
    for (const id of callIds) {
      const row = this.#tables.invocations.get(id);
      if (
        row === undefined ||
        row.target.service !== service ||
        row.target.handler !== (handler ?? row.target.handler)
      )
        continue;
      if (!wasTerminated(row)) return false;
      isCancelled = true;
    }
    return isCancelled;
  }

  #close(entry: StoredIncident): void {
    entry.isOver = true;
    this.#ongoing.delete(entry.worst.identity);
    this.#over.unshift(entry);
  }

  #announce({ news }: IncidentLedgerDelta, event: Event, entry: StoredIncident): void {
    if ((entry.counted ?? "note") === "note" || entry.worst.isUnsent === true) return;
    entry.events = (entry.events ?? 0) + 1;
    news.push({ ...event, sequence: entry.events, incident: this.#incidentOf(entry) });
  }

  #store({ changes }: IncidentLedgerDelta, entry: StoredIncident, now: number): void {
    entry.storedAt = now;
    this.#grown.delete(entry);
    changes.push(toIncidentDocumentChange(entry, this.#prefix));
  }

  /**
   * Returns true if a "poisoned" note has been superseded by a "failing" finding. The first failures of an outage look like
   * a few poisoned calls. Once all calls fail, the note is replaced instead of being reported as resolved.
   */
  #hasBecomeFailing({ worst: { kind, service, handler }, counted }: StoredIncident): boolean {
    if (kind !== "poisoned" || counted !== "note") return false;
    return [...this.#found.values()].some(
      (one) => one.kind === "failing" && one.service === service && one.handler === handler,
    );
  }

  /**
   * Drops old closed incidents, starting with notes. Incidents closed by an acknowledgement are dropped last, because
   * `closedAt` and `acknowledgedFinding` need them.
   */
  #forgetOld(now: number): DocumentChange[] {
    const young = this.#over.filter(({ healedAt = now }) => now - healedAt < CLOSED_RETENTION_MS);
    const order = ({ counted, worst, acknowledgement }: StoredIncident): number =>
      worst.requiresAcknowledgement === true && (worst.kind !== "failed" || acknowledgement !== undefined)
        ? -1
        : Number(counted === "note");
    const retained = new Set(young.toSorted((a, b) => order(a) - order(b)).slice(0, CLOSED_MAX));
    const old = this.#over.filter((entry) => !retained.has(entry));
    this.#over = this.#over.filter((entry) => retained.has(entry));
    return old.map((entry) => incidentRemovalChange(entry, this.#prefix));
  }

  #incidentOf(entry: StoredIncident): Incident {
    const { id, since, severity, worst, healedAt, continuedIn, wasCancelled, acknowledgement } = entry;
    const finding: Finding = healedAt === undefined ? (this.#found.get(worst.identity) ?? worst) : worst;
    const {
      identity: _identity,
      graceMs: _grace,
      isUnsent: _isUnsent,
      callIds: _callIds,
      causes: _causes,
      state: _state,
      firstFailureAt: _firstFailureAt,
      ...visible
    } = finding;
    let incident: Incident = {
      id,
      ...visible,
      severity,
      since: toIso(incidentFirstFailureAt(entry) ?? since),
    };
    if (acknowledgement !== undefined) {
      const { severity: _severity, calls: _calls, at, ...who } = acknowledgement;
      incident = { ...incident, acknowledged: { at: toIso(at), ...who } };
    }
    if (healedAt === undefined) return withRepairSuggestion(this.#tables, incident);
    const { outlook: _outlook, ...past } = incident;
    return {
      ...past,
      ...resolvedIncidentImpact(worst),
      healedAt: toIso(healedAt),
      ...(continuedIn && { continuedIn }),
      ...(wasCancelled && { wasCancelled }),
      actions: [],
    };
  }
}

function extentOf({ state, calls }: Finding): number {
  return state?.waitedMs ?? calls;
}

function announcedAfterMs({ severity, worst }: StoredIncident): number {
  if (worst.requiresAcknowledgement === true) return 0;
  if (severity !== "note") return COUNTS_AFTER_MS;
  return worst.kind === "pause" ? 0 : NOTE_COUNTS_AFTER_MS;
}

function isWorseThanAcknowledged(
  { acknowledgement: then, severity }: StoredIncident,
  { calls }: Finding,
): boolean {
  if (then === undefined) return false;
  if (severityRank(severity) < severityRank(then.severity)) return true;
  return calls >= Math.max(WORSE_FACTOR * then.calls, then.calls + WORSE_CALLS_MIN);
}

function lastResolvedFirst(a: StoredIncident, b: StoredIncident): number {
  return (b.healedAt ?? 0) - (a.healedAt ?? 0);
}

/** Returns the IDs of the invocations that a finding lists, including the newest of each record of expired failures. */
export function listedIds({ invocations = [], state }: Pick<Finding, "invocations" | "state">): string[] {
  return [...invocations, ...(state?.expired ?? []).map(({ id }) => id)];
}
