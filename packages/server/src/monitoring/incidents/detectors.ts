/** Runs all detectors on the invocations of one partition. */

import type { DocumentChange } from "@holdfast/engine";

import { type MetricsHistory, awaitFreshStore } from "../../admin/index.ts";
import type { ServerProblem } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { findBacklogs } from "./backlogs.ts";
import { findBlockedQueues } from "./blocked-queues.ts";
import { findCancelledCalleeWaits } from "./callee-waits.ts";
import { findDoubledTriggers } from "./doubled-triggers.ts";
import { FailedUndoWatch } from "./failed-undos.ts";
import { findFailingOrPausedCalls } from "./failing-calls.ts";
import type { Finding } from "./finding.ts";
import { InvocationScan } from "./invocation-scan.ts";
import type { IncidentLedger } from "./ledger.ts";
import { MetricBaselines } from "./metric-baselines.ts";
import { takeMissedDeliveries } from "./missed-deliveries.ts";
import { findUnsubscribedEvents } from "./missed-events.ts";
import { findMisspelledEvents } from "./misspelled-events.ts";
import { findPauseIncidents } from "./pauses.ts";
import { findPermanentFailures } from "./permanent-failures.ts";
import { RejectedRequestDetector } from "./rejected-requests.ts";
import { findFillingDisk, serverProblemsToFindings } from "./server-findings.ts";
import { findSlowSteps } from "./slow-steps.ts";
import { SlowdownDetector } from "./slowdowns.ts";
import { StoppedScheduleDetector } from "./stopped-schedules.ts";
import { findStuckHandlers } from "./stuck-handlers.ts";
import { SurvivedFailureDetector } from "./survived-failures.ts";
import { UnhandledFailureDetector } from "./unhandled-failures.ts";
import { UnservedCallDetector, type UnservedCheckResult } from "./unserved-calls.ts";
import { readWaitingCalls } from "./waiting-calls.ts";

export type DetectorDeps = {
  readonly history: Pick<MetricsHistory, "read" | "latestDurations">;
  readonly problems: () => readonly ServerProblem[];
  readonly unserved: () => UnservedCheckResult;
  readonly alertsOnFirstFailure: boolean;
};

/** Returns the result of a check. The caller must update the ledger and store the changes before it awaits anything. */
export type TakeFindings = () => {
  readonly findings: readonly Finding[];
  readonly changes: readonly DocumentChange[];
};

export interface IncidentDetector {
  check(ledger: IncidentLedger): Promise<TakeFindings>;
  /** Runs before an incident with `requiresAcknowledgement` is closed or reopened. If it rejects, the incident is unchanged. */
  beforeAcknowledgement?(id: string, identity: string, isAcknowledged: boolean): Promise<void>;
}

export class IncidentDetectors implements IncidentDetector {
  readonly #engine: Engine;
  readonly #sources: DetectorDeps;
  readonly #baselines: MetricBaselines;
  readonly #startedAt: number;
  readonly #unserved = new UnservedCallDetector();
  readonly #schedules = new StoppedScheduleDetector();
  readonly #failures: UnhandledFailureDetector;
  readonly #survived = new SurvivedFailureDetector();
  readonly #slowdowns: SlowdownDetector;
  readonly #rejections: RejectedRequestDetector;
  readonly #undos: FailedUndoWatch;
  #hasChecked = false;

  constructor(engine: Engine, sources: DetectorDeps) {
    this.#engine = engine;
    this.#sources = sources;
    this.#startedAt = engine.now();
    this.#baselines = new MetricBaselines(sources.history);
    this.#slowdowns = new SlowdownDetector(engine.now());
    this.#rejections = new RejectedRequestDetector(engine.now());
    this.#failures = new UnhandledFailureDetector(sources.alertsOnFirstFailure);
    this.#undos = new FailedUndoWatch(engine);
  }

  async check(
    ledger: IncidentLedger,
    createScan = (): InvocationScan => new InvocationScan(this.#engine, ledger.known()),
  ): Promise<TakeFindings> {
    // On the first check after startup, the store does not yet contain the changes that were replayed from the log.
    if (!this.#hasChecked) await awaitFreshStore(this.#engine);
    const scan = createScan();
    const findings = await this.#find(scan, ledger);
    return () => {
      this.#hasChecked = true;
      const undos = this.#undos.take();
      const deliveries = takeMissedDeliveries(this.#engine, ledger.openFindings());
      return { findings: [...findings, ...undos.findings, ...deliveries], changes: undos.changes };
    };
  }

  /**
   * Runs the detectors, ordered so that causes are found before their consequences. An invocation belongs to the first
   * finding that explains it.
   */
  async #find(scan: InvocationScan, ledger: IncidentLedger): Promise<readonly Finding[]> {
    const baselines = this.#baselines;
    const unserved = this.#sources.unserved();
    const findings = await this.#unserved.find(scan, unserved);
    findings.push(...(await findFailingOrPausedCalls(scan, unserved.away)));
    findings.push(...(await findCancelledCalleeWaits(scan)));
    findings.push(...(await findStuckHandlers(scan, findings)));
    findings.push(...(await findSlowSteps(scan, baselines, this.#startedAt)));
    findings.push(...(await findPermanentFailures(scan, baselines)));
    await this.#undos.prepare(scan, ledger.openFindings());
    const waiting = await readWaitingCalls(scan);
    const queues = await findBlockedQueues(scan, findings);
    const backlogs = await findBacklogs(scan, waiting, findings);
    return [
      ...findings,
      ...queues,
      ...backlogs,
      ...(await this.#schedules.find(scan, baselines, findings, (identity) => ledger.closedAt(identity))),
      ...(await this.#slowdowns.find(scan, baselines, this.#sources.history.latestDurations())),
      ...(await this.#rejections.find(scan)),
      ...findUnsubscribedEvents(this.#engine.tables),
      ...(await findMisspelledEvents(scan)),
      ...findDoubledTriggers(this.#engine.tables),
      ...serverProblemsToFindings(scan, [
        ...this.#sources.problems(),
        ...ledger.unreadable,
        ...this.#undos.unreadable,
      ]),
      ...(await findFillingDisk(scan, baselines)),
      ...(await findPauseIncidents(scan, waiting)),
      ...(await this.#failures.find(scan, ledger, findings)),
      ...(await this.#survived.find(scan, ledger, findings)),
    ];
  }
}
