/**
 * Runs the model alongside a simulated world. The model receives every durable record and is compared with the resulting
 * tables.
 */

import type { DurableState, AppliedRecord } from "../invariants/durable-state.ts";
import type { Checker, Monitor, FinalState } from "../invariants/monitor.ts";
import type { WorldEvent } from "../invariants/world-event.ts";
import { describeDifference, type Difference } from "./compare.ts";
import { ModelDifferential } from "./model-differential.ts";
import type { ModelState } from "./model-state.ts";

/**
 * A violation means that the model or the product has a bug, or that their authors interpreted the documentation
 * differently.
 */
const ID = "MODEL-1";
const SHOWN_MAX = 5;

export class ModelMonitor implements Monitor {
  readonly ids: readonly string[] = [ID];
  readonly #differential = new ModelDifferential();
  readonly #checker: Checker;
  readonly #durable: DurableState;

  /** `durable` is the state machine whose steps this monitor follows. */
  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  get state(): ModelState {
    return this.#differential.model.state;
  }

  /**
   * After each record, only the affected state is compared. The entire state is compared after each restart, after a
   * growth, and at the end of the run.
   */
  observe({ kind }: WorldEvent): void {
    if (kind !== "recovered" && kind !== "grown") return;
    this.#mustAgree(
      this.#differential.compareAll(this.#durable.tables),
      kind === "grown" ? "growth" : "startup",
    );
  }

  follow({ record, outcome, effects }: AppliedRecord): void {
    this.#mustAgree(
      this.#differential.apply(record, outcome, effects, this.#durable.tables),
      record.body.kind,
    );
  }

  atRest({ tables }: FinalState): void {
    this.#mustAgree(this.#differential.compareAll(tables), "the end of the run");
  }

  #mustAgree(differences: readonly Difference[], where: string): void {
    const formatted = (): string => differences.slice(0, SHOWN_MAX).map(describeDifference).join("; ");
    this.#checker.holds(
      ID,
      differences.length === 0,
      () => `model and product differ at ${where}: ${formatted()}`,
    );
  }
}
