/**
 * Implements the invariants as online monitors. They receive every event of a world and report which invariant was violated
 * and when.
 *
 * The reference model checks how the state machine applies each record (MODEL-1). The other monitors check what the model
 * cannot see: the log, what the engine sends, what handlers and clients observe, and that all work eventually finishes.
 */

import type { RowSource } from "@holdfast/engine";

import { ModelMonitor } from "../model/model-monitor.ts";
import type { ModelState } from "../model/model-state.ts";
import { ActMonitor } from "./acts.ts";
import { AgreementMonitor } from "./agreement.ts";
import { AttemptMonitor } from "./attempts.ts";
import { BoundedWorkMonitor } from "./bounded-work.ts";
import { CalleeMonitor } from "./callees.ts";
import { CancellationMonitor } from "./cancellations.ts";
import { type Account, DurableFold } from "./durable-fold.ts";
import { EventMonitor } from "./events.ts";
import { ExecutionMonitor } from "./executions.ts";
import { KillMonitor } from "./kills.ts";
import { ListMonitor } from "./lists.ts";
import { LogMonitor } from "./log.ts";
import { Tally, type Judge, type Monitor, type RestFacts } from "./monitor.ts";
import { OperatorMonitor } from "./operators.ts";
import { OutcomeMonitor } from "./outcomes.ts";
import { OutsideMonitor } from "./outside.ts";
import { RecoveryMonitor } from "./recovery.ts";
import { ScheduleMonitor } from "./schedules.ts";
import { StateReadMonitor } from "./state-reads.ts";
import { StepKeyMonitor } from "./step-keys.ts";
import { StepMonitor } from "./steps.ts";
import { StreamMonitor } from "./streams.ts";
import { TimerMonitor } from "./timers.ts";
import type { WorldEvent } from "./world-event.ts";

export type InvariantsOptions = {
  /** The failure codes that no attempt may end with in this run. */
  readonly impossible: readonly string[];
  /** Matches the messages of the failures that are retried in this run. */
  readonly accidents: RegExp;
  /** False if operations take several slices in this run, because the model completes each operation in one record. */
  readonly usesModel: boolean;
  /** True if the run uses streams, lists and events. */
  readonly hasStreams: boolean;
  /** Creates additional monitors that see the same events. */
  readonly further: (fold: DurableFold, judge: Judge) => readonly Monitor[];
};

export class Invariants {
  readonly #tally: Tally;
  readonly #log: LogMonitor;
  readonly #fold: DurableFold;
  readonly #model: ModelMonitor | undefined;
  /** The monitors, most specific first. One fault can violate several invariants, and only the first violation is reported. */
  readonly #monitors: readonly Monitor[];
  #sequence = 0;

  constructor({ further, impossible, accidents, usesModel, hasStreams }: InvariantsOptions) {
    this.#tally = new Tally();
    const judge = this.#tally;
    this.#fold = new DurableFold();
    this.#log = new LogMonitor(judge);
    this.#model = usesModel ? new ModelMonitor(judge, this.#fold) : undefined;
    this.#monitors = [
      new TimerMonitor(judge),
      new ScheduleMonitor(judge, this.#fold),
      new StateReadMonitor(judge, this.#fold),
      new AttemptMonitor(judge, this.#fold),
      new StepMonitor(judge, this.#fold),
      new ExecutionMonitor(judge, this.#fold),
      new OutcomeMonitor(judge, this.#fold),
      new OutsideMonitor(judge, this.#fold),
      new ActMonitor(judge, this.#fold, this.#log.shadow),
      new RecoveryMonitor(judge, this.#fold),
      new AgreementMonitor(judge, this.#fold, impossible, accidents),
      new CalleeMonitor(judge, this.#fold),
      new KillMonitor(judge, this.#fold),
      new CancellationMonitor(
        judge,
        this.#fold,
        impossible.includes("journal-mismatch") ? accidents : undefined,
      ),
      new OperatorMonitor(judge, this.#fold),
      new StepKeyMonitor(judge, this.#fold),
      new BoundedWorkMonitor(judge, this.#fold),
      ...(hasStreams
        ? [new StreamMonitor(judge, this.#fold), new EventMonitor(judge, this.#fold), new ListMonitor(judge)]
        : []),
      ...(this.#model === undefined ? [] : [this.#model]),
      ...further(this.#fold, judge),
    ];
    for (const { ids } of [this.#log, ...this.#monitors]) this.#tally.add(ids);
  }

  /** The number of times that each invariant was checked. An invariant that stays at 0 over a batch of seeds is untested. */
  get checks(): ReadonlyMap<string, number> {
    return this.#tally.checks;
  }

  /** Undefined if the run does not use the reference model. */
  get modelState(): ModelState | undefined {
    return this.#model?.state;
  }

  /** Returns the newest invocation with this id in the durable log. */
  account(id: string): Account | undefined {
    return this.#fold.account(id);
  }

  /** Continues with the rows of a new partition. The model does not read them, because it predicts the growth itself. */
  adopt(rows: RowSource, position: number): void {
    const step = this.#fold.adopt(rows, position);
    for (const monitor of this.#monitors) if (monitor !== this.#model) monitor.follow?.(step);
  }

  /** Checks an event. `at` is the engine's time in epoch milliseconds. Throws an `InvariantViolation`. */
  observe(event: WorldEvent, at: number): void {
    this.#sequence += 1;
    this.#tally.sequence = this.#sequence;
    this.#log.observe(event);
    const isLive = event.kind !== "recovered";
    for (const { position, records } of this.#log.shadow.takeDurable()) {
      for (const record of records) {
        const step = this.#fold.apply(record, position, isLive);
        for (const monitor of this.#monitors) monitor.follow?.(step);
      }
    }
    for (const monitor of this.#monitors) monitor.observe?.(event, at, this.#sequence);
  }

  /**
   * Runs the final checks, once all faults are resolved, time has passed and no work is left. Throws an
   * `InvariantViolation`.
   */
  atRest(facts: RestFacts): void {
    this.#sequence += 1;
    this.#tally.sequence = this.#sequence;
    for (const monitor of this.#monitors) monitor.atRest?.(facts);
  }
}
