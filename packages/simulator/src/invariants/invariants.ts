/**
 * Implements the invariants as online monitors. They receive every event of a world and report which invariant was violated
 * and when.
 *
 * The reference model checks how the state machine applies each record (MODEL-1). The other monitors check what the model
 * cannot see: the log, what the engine sends, what handlers and clients observe, and that all work eventually finishes.
 */

import type { StoreReader } from "@holdfast/engine";

import { ModelMonitor } from "../model/model-monitor.ts";
import type { ModelState } from "../model/model-state.ts";
import { AttemptMonitor } from "./attempts.ts";
import { BoundedWorkMonitor } from "./bounded-work.ts";
import { CalleeMonitor } from "./callees.ts";
import { CancellationMonitor } from "./cancellations.ts";
import { ClientViewMonitor } from "./client-view.ts";
import { type InvocationHistory, DurableState } from "./durable-state.ts";
import { EffectMonitor } from "./effects.ts";
import { EventLedger } from "./event-ledger.ts";
import { EventMonitor } from "./events.ts";
import { ExecutionMonitor } from "./executions.ts";
import { KillMonitor } from "./kills.ts";
import { ListMonitor } from "./lists.ts";
import { LogMonitor } from "./log.ts";
import { CountingChecker, type Checker, type Monitor, type FinalState } from "./monitor.ts";
import { OperatorMonitor } from "./operators.ts";
import { OutcomeMonitor } from "./outcomes.ts";
import { RecoveryMonitor } from "./recovery.ts";
import { ScheduleRunMonitor, type ScheduledRuns } from "./schedule-runs.ts";
import { ScheduleMonitor } from "./schedules.ts";
import { AgreementMonitor } from "./sdk-agreement.ts";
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
  readonly further: (durable: DurableState, checker: Checker) => readonly Monitor[];
};

/** What the monitors of all partitions record together. */
export type SharedHistory = { readonly events: EventLedger; readonly runs: ScheduledRuns };

export function emptySharedHistory(): SharedHistory {
  return { events: new EventLedger(), runs: new Map() };
}

export class Invariants {
  readonly #tally: CountingChecker;
  readonly #log: LogMonitor;
  readonly #durable: DurableState;
  readonly #model: ModelMonitor | undefined;
  /** The monitors, most specific first. One fault can violate several invariants, and only the first violation is reported. */
  readonly #monitors: readonly Monitor[];
  #sequence = 0;

  constructor(
    { further, impossible, accidents, usesModel, hasStreams }: InvariantsOptions,
    shared: SharedHistory = emptySharedHistory(),
  ) {
    this.#tally = new CountingChecker();
    const checker = this.#tally;
    this.#durable = new DurableState();
    this.#log = new LogMonitor(checker);
    this.#model = usesModel ? new ModelMonitor(checker, this.#durable) : undefined;
    this.#monitors = [
      new TimerMonitor(checker),
      new ScheduleMonitor(checker, this.#durable),
      new ScheduleRunMonitor(checker, this.#durable, shared.runs),
      new StateReadMonitor(checker, this.#durable),
      new AttemptMonitor(checker, this.#durable),
      new StepMonitor(checker, this.#durable),
      new ExecutionMonitor(checker, this.#durable),
      new OutcomeMonitor(checker, this.#durable),
      new ClientViewMonitor(checker, this.#durable),
      new EffectMonitor(checker, this.#durable, this.#log.shadow),
      new RecoveryMonitor(checker, this.#durable),
      new AgreementMonitor(checker, this.#durable, impossible, accidents),
      new CalleeMonitor(checker, this.#durable),
      new KillMonitor(checker, this.#durable),
      new CancellationMonitor(
        checker,
        this.#durable,
        impossible.includes("journal-mismatch") ? accidents : undefined,
      ),
      new OperatorMonitor(checker, this.#durable),
      new StepKeyMonitor(checker, this.#durable),
      new BoundedWorkMonitor(checker, this.#durable),
      ...(hasStreams
        ? [
            new StreamMonitor(checker, this.#durable),
            new EventMonitor(checker, this.#durable, shared.events),
            new ListMonitor(checker),
          ]
        : []),
      ...(this.#model === undefined ? [] : [this.#model]),
      ...further(this.#durable, checker),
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
  account(id: string): InvocationHistory | undefined {
    return this.#durable.account(id);
  }

  /** Continues with the rows of a new partition. The model does not read them, because it predicts the growth itself. */
  adopt(rows: StoreReader, position: number): void {
    const step = this.#durable.adopt(rows, position);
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
        const step = this.#durable.apply(record, position, isLive);
        for (const monitor of this.#monitors) monitor.follow?.(step);
      }
    }
    for (const monitor of this.#monitors) monitor.observe?.(event, at, this.#sequence);
  }

  /**
   * Runs the final checks, once all faults are resolved, time has passed and no work is left. Throws an
   * `InvariantViolation`.
   */
  atRest(finalState: FinalState): void {
    this.#sequence += 1;
    this.#tally.sequence = this.#sequence;
    for (const monitor of this.#monitors) monitor.atRest?.(finalState);
  }
}
