/** Checks for incidents periodically, stores them, and reports them to the alert receivers and the metrics. */

import type { DocumentChange } from "@holdfast/engine";
import {
  HoldfastError,
  countNoun,
  needsAttention,
  type AcknowledgeRequest,
  type Incident,
  type IncidentCounts,
  type IncidentReport,
} from "@holdfast/protocol";

import type { TimelineEvent } from "../../admin/index.ts";
import { type Clock, type MetricSample, sample, toIso } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import type { Alerts } from "../alerts/alerts.ts";
import { incidentUrl, toAlert, currentAlertsOf } from "./alert-message.ts";
import { Detectors, type DetectorSources, type FindingSource, type TakeFindings } from "./detectors.ts";
import { MERGED_INCIDENT_PREFIX } from "./ledger-entry.ts";
import { IncidentLedger, type IncidentUpdate } from "./ledger.ts";
import { MergedFindings } from "./partition-detectors.ts";
import { alertEvent } from "./timeline.ts";

/**
 * The interval between checks is `REST_FACTOR` times the duration of the last check, clamped to the range from `REST_MS_MIN`
 * to `REST_MS_MAX`. A request can trigger a new check after a tenth of that time.
 */
const REST_FACTOR = 100;
const REST_MS_MIN = 15_000;
const REST_MS_MAX = 60_000;
const ASKED_SHARE = 1 / 10;
const SERIES_MAX = 100;

export type IncidentSources = DetectorSources & {
  /** Schedules the periodic checks. */
  readonly clock: Pick<Clock, "after">;
  /** The public address of the console. */
  readonly consoleUrl: string;
  readonly alerts: Pick<Alerts, "update" | "onDelivered">;
  readonly onInternalError: (error: unknown) => void;
};

/** With several partitions, it runs only in partition 0, and each partition runs `PartitionDetectors`. */
export class IncidentWatch {
  readonly #engine: Engine;
  readonly #sources: IncidentSources;
  readonly #ledger: IncidentLedger;
  readonly #findings: FindingSource;
  /** Checks and acknowledgements run one at a time, so a check never works with the state from before an acknowledgement. */
  #queue: Promise<unknown> = Promise.resolve();
  #checking: Promise<void> | undefined;
  #checkedAt = 0;
  /** The time, on the `elapsed` clock, until which requests are served from the result of the last check. */
  #freshUntil = -Infinity;
  #stop: () => void;
  #isClosed = false;

  constructor(engine: Engine, sources: IncidentSources) {
    this.#engine = engine;
    this.#sources = sources;
    const isMerged = engine.partitions !== undefined;
    this.#ledger = new IncidentLedger(
      engine.tables,
      engine.now(),
      isMerged ? MERGED_INCIDENT_PREFIX : undefined,
    );
    this.#findings = isMerged ? new MergedFindings(engine) : new Detectors(engine, sources);
    sources.alerts.onDelivered((alert, receiver) =>
      this.#record(alert.incident, alertEvent(alert, receiver, engine.now())),
    );
    this.#stop = sources.clock.after(REST_MS_MIN, () => this.#checkInBackground());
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
    const urgent = open.filter((one) => needsAttention(one) && one.severity === "page").length;
    const canWait = open.filter(needsAttention).length - urgent;
    return { urgent, canWait, acknowledged: open.length - urgent - canWait };
  }

  /** Sets an incident's acknowledgement, or removes it if `request` is undefined. Resolves once the change is durable. */
  setAcknowledgement(
    id: string,
    request: (AcknowledgeRequest & { readonly by?: string }) | undefined,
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
      return sample("holdfast_incident", incident.calls, kind, severity, service, handler, key, page);
    });
    return [...each, sample("holdfast_incidents", counting.length)];
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  #refresh(): Promise<void> | undefined {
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
    const restMs = (): number => Math.min(REST_MS_MAX, REST_FACTOR * (clock.elapsed() - began));
    this.#stop();
    try {
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      this.#followAcknowledgements();
      const take = await this.#findings.check(this.#ledger);
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      this.#keep(take);
      this.#freshUntil = clock.elapsed() + restMs() * ASKED_SHARE;
    } finally {
      if (!this.#isClosed)
        this.#stop = this.#sources.clock.after(Math.max(REST_MS_MIN, restMs()), () =>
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

  #store({ news, changes }: IncidentUpdate): void {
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
  const unhandled = open.filter(needsAttention);
  const worst = unhandled[0] ?? open[0];
  if (worst === undefined) return "No incidents";
  if (worst.acknowledged !== undefined) return `${worst.title} (acknowledged)`;
  if (unhandled.length <= 1) return worst.title;
  return `${worst.title}, and ${countNoun(unhandled.length - 1, "more incident needs", "more incidents need")} attention`;
}
