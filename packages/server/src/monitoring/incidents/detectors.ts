/** Runs all detectors on the invocations of one partition. */

import type { DocumentChange } from "@holdfast/engine";

import { type MetricsHistory, refreshStore } from "../../admin/index.ts";
import type { ServerProblem } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { findBacklogs } from "./backlogs.ts";
import { findBlockedQueues } from "./blocked-queues.ts";
import { findCalleeWaits } from "./callee-waits.ts";
import { FailedUndoWatch } from "./failed-undos.ts";
import { findStoppedCalls } from "./failing-calls.ts";
import type { Finding } from "./finding.ts";
import { HistoryBaselines } from "./history-baselines.ts";
import { InvocationScan } from "./invocation-scan.ts";
import type { IncidentLedger } from "./ledger.ts";
import { findMissedEvents } from "./missed-events.ts";
import { findPauses } from "./pauses.ts";
import { findPermanentFailures } from "./permanent-failures.ts";
import { RejectionWatch } from "./rejected-requests.ts";
import { findFillingDisk, findServerProblems } from "./server-findings.ts";
import { findSlowSteps } from "./slow-steps.ts";
import { SlowdownDetector } from "./slowdowns.ts";
import { StoppedSchedules } from "./stopped-schedules.ts";
import { UnhandledFailures } from "./unhandled-failures.ts";
import { UnservedCalls, type UnservedReport } from "./unserved-calls.ts";
import { readWaitingCalls } from "./waiting-calls.ts";

export type DetectorSources = {
  readonly history: Pick<MetricsHistory, "read" | "latestDurations">;
  readonly problems: () => readonly ServerProblem[];
  readonly unserved: () => UnservedReport;
};

/** Returns the result of a check. The caller must update the ledger and store the changes before it awaits anything. */
export type TakeFindings = () => {
  readonly findings: readonly Finding[];
  readonly changes: readonly DocumentChange[];
};

export interface FindingSource {
  check(ledger: IncidentLedger): Promise<TakeFindings>;
  /** Runs before an incident with `requiresAcknowledgement` is closed or reopened. If it rejects, the incident is unchanged. */
  beforeAcknowledgement?(id: string, identity: string, isAcknowledged: boolean): Promise<void>;
}

export class Detectors implements FindingSource {
  readonly #engine: Engine;
  readonly #sources: DetectorSources;
  readonly #baselines: HistoryBaselines;
  readonly #startedAt: number;
  readonly #unserved = new UnservedCalls();
  readonly #schedules = new StoppedSchedules();
  readonly #failures = new UnhandledFailures();
  readonly #slowdowns: SlowdownDetector;
  readonly #rejections: RejectionWatch;
  readonly #undos: FailedUndoWatch;
  #hasChecked = false;

  constructor(engine: Engine, sources: DetectorSources) {
    this.#engine = engine;
    this.#sources = sources;
    this.#startedAt = engine.now();
    this.#baselines = new HistoryBaselines(sources.history);
    this.#slowdowns = new SlowdownDetector(engine.now());
    this.#rejections = new RejectionWatch(engine.now());
    this.#undos = new FailedUndoWatch(engine);
  }

  async check(
    ledger: IncidentLedger,
    createScan = (): InvocationScan => new InvocationScan(this.#engine, ledger.known()),
  ): Promise<TakeFindings> {
    // On the first check after startup, the store does not yet contain the changes that were replayed from the log.
    if (!this.#hasChecked) await refreshStore(this.#engine);
    const scan = createScan();
    const findings = await this.#find(scan, ledger);
    return () => {
      this.#hasChecked = true;
      const undos = this.#undos.take();
      return { findings: [...findings, ...undos.findings], changes: undos.changes };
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
    findings.push(...(await findStoppedCalls(scan, unserved.away)));
    findings.push(...(await findCalleeWaits(scan)));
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
      ...findMissedEvents(this.#engine.tables),
      ...findServerProblems(scan, [
        ...this.#sources.problems(),
        ...ledger.unreadable,
        ...this.#undos.unreadable,
      ]),
      ...(await findFillingDisk(scan, baselines)),
      ...(await findPauses(scan, waiting)),
      ...(await this.#failures.find(scan, ledger, findings)),
    ];
  }
}
