/** Runs all detectors on the invocations of one partition. */

import type { DocumentChange } from "@holdfast/engine";

import { bringUpToDate } from "../admin/invocations/invocation-counts.ts";
import type { Problem } from "../admin/problems.ts";
import type { Engine } from "../engine/engine.ts";
import type { EngineHistory } from "../history/engine-history.ts";
import { findBacklogs } from "./backlogs.ts";
import { findCalleeWaits } from "./callee-waits.ts";
import { FailedUndoWatch } from "./failed-undos.ts";
import { findFinalFailures } from "./final-failures.ts";
import type { Finding } from "./finding.ts";
import type { Ledger } from "./ledger.ts";
import { findMissedEvents } from "./missed-events.ts";
import { findPauses } from "./pauses.ts";
import { RejectionWatch } from "./rejections.ts";
import { findSlowSteps } from "./slow-steps.ts";
import { Slowdowns } from "./slowdowns.ts";
import { findStandingQueues } from "./standing-queues.ts";
import { findStoppedCalls } from "./stopped-calls.ts";
import { StoppedSchedules } from "./stopped-schedules.ts";
import { findFillingDisk, findProblems } from "./surroundings.ts";
import { Survey } from "./survey.ts";
import { UnhandledFailures } from "./unhandled-failures.ts";
import { UnservedCalls, type Unserved } from "./unserved-calls.ts";
import { Usual } from "./usual.ts";
import { readWaitingCalls } from "./waiting-calls.ts";

export type DetectorSources = {
  readonly history: Pick<EngineHistory, "read" | "latestDurations">;
  readonly problems: () => readonly Problem[];
  readonly unserved: () => Unserved;
};

/** Returns the result of a check. The caller must update the ledger and store the changes before it awaits anything. */
export type TakeFindings = () => {
  readonly findings: readonly Finding[];
  readonly changes: readonly DocumentChange[];
};

export interface FindingSource {
  check(ledger: Ledger): Promise<TakeFindings>;
  /** Runs before an incident with `requiresAcknowledgement` is closed or reopened. If it rejects, the incident is unchanged. */
  beforeAcknowledgement?(id: string, identity: string, isAcknowledged: boolean): Promise<void>;
}

export class Detectors implements FindingSource {
  readonly #engine: Engine;
  readonly #sources: DetectorSources;
  readonly #usual: Usual;
  readonly #startedAt: number;
  readonly #unserved = new UnservedCalls();
  readonly #schedules = new StoppedSchedules();
  readonly #failures = new UnhandledFailures();
  readonly #slowdowns: Slowdowns;
  readonly #rejections: RejectionWatch;
  readonly #undos: FailedUndoWatch;
  #hasChecked = false;

  constructor(engine: Engine, sources: DetectorSources) {
    this.#engine = engine;
    this.#sources = sources;
    this.#startedAt = engine.now();
    this.#usual = new Usual(sources.history);
    this.#slowdowns = new Slowdowns(engine.now());
    this.#rejections = new RejectionWatch(engine.now());
    this.#undos = new FailedUndoWatch(engine);
  }

  async check(
    ledger: Ledger,
    surveyOf = (): Survey => new Survey(this.#engine, ledger.known()),
  ): Promise<TakeFindings> {
    // On the first check after startup, the store does not yet contain the changes that were replayed from the log.
    if (!this.#hasChecked) await bringUpToDate(this.#engine);
    const survey = surveyOf();
    const findings = await this.#find(survey, ledger);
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
  async #find(survey: Survey, ledger: Ledger): Promise<readonly Finding[]> {
    const usual = this.#usual;
    const unserved = this.#sources.unserved();
    const findings = await this.#unserved.find(survey, unserved);
    findings.push(...(await findStoppedCalls(survey, unserved.away)));
    findings.push(...(await findCalleeWaits(survey)));
    findings.push(...(await findSlowSteps(survey, usual, this.#startedAt)));
    findings.push(...(await findFinalFailures(survey, usual)));
    await this.#undos.prepare(survey, ledger.openFindings());
    const waiting = await readWaitingCalls(survey);
    const queues = await findStandingQueues(survey, findings);
    const backlogs = await findBacklogs(survey, waiting, findings);
    return [
      ...findings,
      ...queues,
      ...backlogs,
      ...(await this.#schedules.find(survey, usual, findings, (identity) => ledger.closedAt(identity))),
      ...(await this.#slowdowns.find(survey, usual, this.#sources.history.latestDurations())),
      ...(await this.#rejections.find(survey)),
      ...findMissedEvents(this.#engine.tables),
      ...findProblems(survey, [...this.#sources.problems(), ...ledger.unreadable, ...this.#undos.unreadable]),
      ...(await findFillingDisk(survey, usual)),
      ...(await findPauses(survey, waiting)),
      ...(await this.#failures.find(survey, ledger, findings)),
    ];
  }
}
