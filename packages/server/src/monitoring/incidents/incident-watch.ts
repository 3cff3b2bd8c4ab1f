/** Checks for incidents periodically, stores them, and reports them to the alert receivers and the metrics. */

import type { DocumentChange } from "@holdfast/engine";
import {
  HoldfastError,
  countNoun,
  incidentNeedsAttention,
  type AcknowledgeIncidentRequest,
  type Incident,
  type IncidentCounts,
  type IncidentReport,
  acknowledgementText,
  incidentClosureReason,
  formatIncidentPeriod,
} from "@holdfast/protocol";

import type { TimelineEvent } from "../../admin/index.ts";
import { type Clock, type MetricSample, toSample, toIso, serialQueue } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import type { Alerts } from "../alerts/alert-dispatcher.ts";
import type { Alert } from "../alerts/alert.ts";
import {
  IncidentDetectors,
  type DetectorDeps,
  type IncidentDetector,
  type TakeFindings,
} from "./detectors.ts";
import { consoleHref } from "./finding.ts";
import { MERGED_INCIDENT_PREFIX } from "./ledger-entry.ts";
import { IncidentLedger, type IncidentLedgerDelta, type IncidentNotice } from "./ledger.ts";
import { MergedDetectors } from "./partition-detectors.ts";
import { alertTimelineEvent } from "./timeline.ts";

/**
 * The interval between checks is `INTERVAL_FACTOR` times the duration of the last check, clamped to the range from `INTERVAL_MS_MIN`
 * to `INTERVAL_MS_MAX`. A request can trigger a new check after a tenth of that time.
 */
const INTERVAL_FACTOR = 100;
const INTERVAL_MS_MIN = 15_000;
const INTERVAL_MS_MAX = 60_000;
const ON_REQUEST_SHARE = 1 / 10;
const SERIES_MAX = 100;

export type IncidentWatchDeps = DetectorDeps & {
  /** Schedules the periodic checks. */
  readonly clock: Pick<Clock, "after">;
  readonly consoleUrl: string;
  readonly alerts: Pick<Alerts, "update" | "onDelivered">;
  readonly onInternalError: (error: unknown) => void;
};

/** With several partitions, it runs only in partition 0, and each partition runs `PartitionDetectors`. */
export class IncidentWatch {
  readonly #engine: Engine;
  readonly #sources: IncidentWatchDeps;
  readonly #ledger: IncidentLedger;
  readonly #findings: IncidentDetector;
  /** Checks and acknowledgements run one at a time, so a check never works with the state from before an acknowledgement. */
  readonly #enqueue = serialQueue();
  #checking: Promise<void> | undefined;
  #checkedAt: number;
  /** The time, on the `elapsed` clock, until which requests are served from the result of the last check. */
  #freshUntil = -Infinity;
  #stop: () => void = () => {};
  #isClosed = false;

  constructor(engine: Engine, sources: IncidentWatchDeps) {
    this.#engine = engine;
    this.#sources = sources;
    const isMerged = engine.partitions !== undefined;
    this.#ledger = new IncidentLedger(
      engine.tables,
      engine.now(),
      isMerged ? MERGED_INCIDENT_PREFIX : undefined,
    );
    this.#findings = isMerged ? new MergedDetectors(engine) : new IncidentDetectors(engine, sources);
    sources.alerts.onDelivered((alert, receiver) =>
      this.#record(alert.incident, alertTimelineEvent(alert, receiver, engine.now())),
    );
    this.#checkedAt = engine.tables.meta.now;
    engine.whenActive(() => {
      this.#stop();
      if (!this.#isClosed) this.#stop = sources.clock.after(INTERVAL_MS_MIN, () => this.#checkInBackground());
    });
  }

  /** Returns the current report. Rejects if the check fails, because a stale report could wrongly suggest that all is well. */
  async report(): Promise<IncidentReport> {
    await this.#refresh();
    const open = this.#ledger.open();
    return { at: toIso(this.#checkedAt), headline: headlineOf(open), open, healed: this.#ledger.healed() };
  }

  /** Returns a current incident and its events, in no particular order. Rejects with `incident-not-found`. */
  async detail(
    id: string,
  ): Promise<{ readonly incident: Incident; readonly events: readonly TimelineEvent[] }> {
    await this.#refresh();
    return { incident: this.#ledger.get(id), events: this.#ledger.events(id) };
  }

  /** Returns the incident counts as of the last check. */
  counts(): IncidentCounts {
    const open = this.#ledger.open().filter(({ severity }) => severity !== "note");
    const urgent = open.filter((one) => incidentNeedsAttention(one) && one.severity === "page").length;
    const canWait = open.filter(incidentNeedsAttention).length - urgent;
    return { urgent, canWait, acknowledged: open.length - urgent - canWait };
  }

  /** Sets an incident's acknowledgement, or removes it if `request` is undefined. Resolves once the change is durable. */
  setAcknowledgement(
    id: string,
    request: (AcknowledgeIncidentRequest & { readonly by?: string }) | undefined,
    documents: (incident: Incident) => readonly DocumentChange[],
    removedBy?: string,
  ): Promise<Incident> {
    return this.#enqueue(async () => {
      const [engine, ledger] = [this.#engine, this.#ledger];
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      const pending = ledger.prepareAcknowledgement(id, request, engine.now(), removedBy);
      if (pending === undefined) return ledger.get(id);
      if (ledger.get(id).requiresAcknowledgement === true)
        await this.#findings.beforeAcknowledgement?.(id, ledger.identityOf(id), request !== undefined);
      // First flush the changes that the engine rejected earlier. If they were retried later, they would overwrite the
      // acknowledgement.
      this.#store({ news: [], changes: [] });
      await engine.propose({ kind: "keep-documents" }, [pending.change, ...documents(ledger.get(id))]);
      pending.apply();
      if (!this.#isClosed) this.#followAcknowledgements();
      return ledger.get(id);
    });
  }

  measure(): readonly MetricSample[] {
    const counting = this.#ledger.counting();
    const each = counting.slice(0, SERIES_MAX).map((incident) => {
      const { kind, severity, service = "", handler = "", key = "" } = incident;
      const page = incidentUrl(this.#sources.consoleUrl, incident);
      return toSample("holdfast_incident", incident.calls, kind, severity, service, handler, key, page);
    });
    return [...each, toSample("holdfast_incidents", counting.length)];
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  /** Passive data shows the incidents that the original had stored. */
  #refresh(): Promise<void> | undefined {
    if (this.#engine.isPassive) return undefined;
    return this.#engine.clock.elapsed() >= this.#freshUntil ? this.#check() : undefined;
  }

  /** The event is queued, so that it does not overwrite an acknowledgement that is being stored. A crash can lose it. */
  #record(id: string, event: TimelineEvent): void {
    this.#enqueue(async () => {
      if (this.#isClosed) return;
      const update = this.#ledger.record(id, event, this.#engine.now());
      if (update.changes.length > 0) this.#store(update);
    }).catch(this.#sources.onInternalError);
  }

  #checkInBackground(): void {
    this.#check().catch((error: unknown) => {
      if (!this.#isClosed && !(error instanceof HoldfastError)) this.#sources.onInternalError(error);
    });
  }

  #check(): Promise<void> {
    this.#checking ??= this.#enqueue(() => this.#checkOnce()).finally(() => (this.#checking = undefined));
    return this.#checking;
  }

  async #checkOnce(): Promise<void> {
    const { clock } = this.#engine;
    const began = clock.elapsed();
    const intervalMs = (): number => Math.min(INTERVAL_MS_MAX, INTERVAL_FACTOR * (clock.elapsed() - began));
    this.#stop();
    try {
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      this.#followAcknowledgements();
      const take = await this.#findings.check(this.#ledger);
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      this.#keep(take);
      this.#freshUntil = clock.elapsed() + intervalMs() * ON_REQUEST_SHARE;
    } finally {
      if (!this.#isClosed)
        this.#stop = this.#sources.clock.after(Math.max(INTERVAL_MS_MIN, intervalMs()), () =>
          this.#checkInBackground(),
        );
    }
  }

  #keep(take: TakeFindings): void {
    this.#checkedAt = this.#engine.now();
    const found = take();
    const { news, changes } = this.#ledger.update(found.findings, this.#checkedAt);
    this.#store({ news, changes: [...changes, ...found.changes] });
    // An incident may have been acknowledged before it was announced.
    this.#followAcknowledgements();
  }

  #followAcknowledgements(): void {
    const update = this.#ledger.followAcknowledgements(this.#engine.now());
    if (update.changes.length > 0) this.#store(update);
  }

  #store({ news, changes }: IncidentLedgerDelta): void {
    const { alerts, consoleUrl } = this.#sources;
    alerts.update({
      events: news.map((one) => toAlert(one, consoleUrl)),
      open: this.#ledger.alerting().map((incident) => currentAlertsOf(incident, consoleUrl)),
      changes,
    });
  }
}

/**
 * Returns the headline of the report. Even an incident with the severity "note" can be the headline, because the report must
 * not look healthy while a service is paused or has just started failing.
 */
function headlineOf(open: readonly Incident[]): string {
  const unhandled = open.filter(incidentNeedsAttention);
  const worst = unhandled[0] ?? open[0];
  if (worst === undefined) return "No incidents";
  if (worst.acknowledged !== undefined) return `${worst.title} (acknowledged)`;
  if (unhandled.length <= 1) return worst.title;
  return `${worst.title}, and ${countNoun(unhandled.length - 1, "more incident needs", "more incidents need")} attention`;
}

const NEW_CAUSES_SHOWN = 2;

function incidentUrl(consoleUrl: string, { id }: Incident): string {
  return `${consoleUrl.replace(/\/+$/, "")}/#${consoleHref(["incidents", id])}`;
}

function toAlert({ event, sequence, incident, newCauses = [] }: IncidentNotice, consoleUrl: string): Alert {
  const { id, kind, severity, service, handler, key, receiver, since, healedAt, calls } = incident;
  const fields = { kind, severity, service, handler, key, receiver, calls, since, healedAt };
  const url = incidentUrl(consoleUrl, incident);
  const alertId = sequence === 1 ? `${id}-${event}` : `${id}-${event}-${sequence}`;
  return { id: alertId, event, incident: id, ...fields, url, lines: linesOf(event, incident, newCauses) };
}

/** Returns the alerts that bring a new receiver up to date on an open incident. */
function currentAlertsOf(incident: Incident, consoleUrl: string): [Alert, ...Alert[]] {
  const current = (event: IncidentNotice["event"]): Alert =>
    toAlert({ event, sequence: 1, incident }, consoleUrl);
  return incident.acknowledged === undefined
    ? [current("began")]
    : [current("began"), current("acknowledged")];
}

function linesOf(event: IncidentNotice["event"], incident: Incident, newCauses: readonly string[]): string[] {
  const { severity, title, impact, cause, outlook, acknowledged } = incident;
  const isClosed = event === "healed" && incident.requiresAcknowledgement === true;
  if (acknowledged !== undefined && (isClosed || event === "acknowledged"))
    return [
      `${isClosed ? "Closed" : "Acknowledged"}: ${inUtc(title)}`,
      inUtc(acknowledgementText(acknowledged)),
    ];
  const closure = incidentClosureReason(incident);
  if (event === "healed" && closure !== undefined) return [`Closed: ${inUtc(title)}`, closure];
  if (event === "healed")
    return [`Resolved: ${inUtc(title)}`, `The incident lasted ${inUtc(formatIncidentPeriod(incident))}`];
  // PagerDuty opens a new alert for an unacknowledged incident, so that event also needs the details.
  const urgency = { page: "Urgent", ticket: "Non-urgent", note: "Low priority" }[severity];
  const headline = `${event === "unacknowledged" ? "No longer acknowledged" : urgency}: ${inUtc(title)}`;
  return [
    headline,
    ...newCauses.slice(0, NEW_CAUSES_SHOWN),
    impact,
    cause,
    outlook && inUtc(outlook),
  ].flatMap((line) => (line ? [line] : []));
}

function inUtc(sentence: string): string {
  return sentence.replaceAll(/\b(\d{4}-\d\d-\d\d)T(\d\d:\d\d)Z/g, "$1 $2 UTC");
}
