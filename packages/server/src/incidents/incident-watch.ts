/** Looks for incidents again and again, keeps them, and reports them to the alert receivers and the metrics. */

import { HoldfastError, counted, type Incident, type IncidentReport } from "@holdfast/protocol";

import { bringUpToDate } from "../admin/invocations/invocation-counts.ts";
import type { Problem } from "../admin/problems.ts";
import type { Alerts } from "../alerts/alerts.ts";
import { iso } from "../base/shown-time.ts";
import type { Engine } from "../engine/engine.ts";
import type { EngineHistory } from "../history/engine-history.ts";
import { sample, type Sample } from "../metrics/sample.ts";
import { addFinalFailures } from "./final-failures.ts";
import { type Finding } from "./finding.ts";
import { Ledger } from "./ledger.ts";
import { addressOf, alertOf, currentAlertsOf } from "./message.ts";
import { findSlowSteps } from "./slow-steps.ts";
import { findStandingQueues } from "./standing-queues.ts";
import { findStoppedCalls } from "./stopped-calls.ts";
import { findFillingDisk, findPauses, findProblems } from "./surroundings.ts";
import { Survey } from "./survey.ts";
import { UnservedCalls, type Unserved } from "./unserved-calls.ts";
import { Usual } from "./usual.ts";

/** After a look the watch rests this many times as long as it took, within these bounds, ms. A request ends the rest after a tenth. */
const REST_FACTOR = 100;
const REST_MS_MIN = 15_000;
const REST_MS_MAX = 60_000;
const ASKED_SHARE = 1 / 10;
const SERIES_MAX = 100;

export type IncidentSources = {
  readonly history: Pick<EngineHistory, "read">;
  readonly problems: () => readonly Problem[];
  readonly unserved: () => Unserved;
  /** The console as people reach it. */
  readonly consoleUrl: string;
  readonly alerts: Pick<Alerts, "update">;
  readonly onDefect: (error: unknown) => void;
};

export class IncidentWatch {
  readonly #engine: Engine;
  readonly #sources: IncidentSources;
  readonly #ledger: Ledger;
  readonly #usual: Usual;
  readonly #unserved = new UnservedCalls();
  #looking: Promise<void> | undefined;
  #lookedAt = 0;
  /** Until then, by `elapsed`, a request gets what the last look found. */
  #freshUntil = -Infinity;
  #stop: () => void;
  #isClosed = false;

  constructor(engine: Engine, sources: IncidentSources) {
    this.#engine = engine;
    this.#sources = sources;
    this.#ledger = new Ledger(engine.tables, engine.now());
    this.#usual = new Usual(sources.history);
    this.#stop = engine.clock.after(REST_MS_MIN, () => this.#lookInPassing());
  }

  /** Rejects if it cannot look: an old answer could say that all is well. */
  async report(): Promise<IncidentReport> {
    if (this.#engine.clock.elapsed() >= this.#freshUntil) await this.#look();
    const open = this.#ledger.open();
    return { at: iso(this.#lookedAt), headline: headlineOf(open), open, healed: this.#ledger.healed() };
  }

  measure(): readonly Sample[] {
    const counting = this.#ledger.counting();
    const each = counting.slice(0, SERIES_MAX).map((incident) => {
      const { kind, severity, service = "", handler = "", key = "" } = incident;
      const page = addressOf(this.#sources.consoleUrl, incident);
      return sample("holdfast_incident", incident.calls, kind, severity, service, handler, key, page);
    });
    return [...each, sample("holdfast_incidents", counting.length)];
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  #lookInPassing(): void {
    this.#look().catch((error: unknown) => {
      if (!this.#isClosed && !(error instanceof HoldfastError)) this.#sources.onDefect(error);
    });
  }

  #look(): Promise<void> {
    this.#looking ??= this.#lookOnce().finally(() => (this.#looking = undefined));
    return this.#looking;
  }

  async #lookOnce(): Promise<void> {
    const { clock } = this.#engine;
    const began = clock.elapsed();
    const restMs = (): number => Math.min(REST_MS_MAX, REST_FACTOR * (clock.elapsed() - began));
    this.#stop();
    try {
      const findings = await this.#find();
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      this.#keep(findings);
      this.#freshUntil = clock.elapsed() + restMs() * ASKED_SHARE;
    } finally {
      if (!this.#isClosed)
        this.#stop = clock.after(Math.max(REST_MS_MIN, restMs()), () => this.#lookInPassing());
    }
  }

  /** Causes come before what they hold up: an invocation belongs to the first finding that explains it. */
  async #find(): Promise<readonly Finding[]> {
    // After a start, the store lacks what only the log had.
    if (this.#lookedAt === 0) await bringUpToDate(this.#engine);
    const survey = new Survey(this.#engine, this.#ledger.known());
    const unserved = this.#sources.unserved();
    const findings = await this.#unserved.find(survey, unserved);
    findings.push(...(await findStoppedCalls(survey, unserved.away)));
    findings.push(...(await findSlowSteps(survey, this.#usual)));
    await addFinalFailures(survey, this.#usual, findings);
    return [
      ...findings,
      ...(await findStandingQueues(survey, findings)),
      ...findProblems(survey, this.#sources.problems()),
      ...(await findFillingDisk(survey, this.#usual)),
      ...findPauses(survey),
    ];
  }

  #keep(findings: readonly Finding[]): void {
    const { alerts, consoleUrl } = this.#sources;
    this.#lookedAt = this.#engine.now();
    const { news, changes } = this.#ledger.update(findings, this.#lookedAt);
    alerts.update({
      events: news.map((one) => alertOf(one, consoleUrl)),
      open: this.#ledger.alerting().map((incident) => currentAlertsOf(incident, consoleUrl)),
      changes,
    });
  }
}

/** With only notes it names the first, because a paused service or the first minute of failures is not "all is well". */
function headlineOf(open: readonly Incident[]): string {
  const [worst] = open;
  if (worst === undefined) return "No incident";
  const others = open.filter(({ severity }) => severity !== "note").length - 1;
  return others > 0
    ? `${worst.title}, and ${counted(others, "more incident needs", "more incidents need")} someone`
    : worst.title;
}
