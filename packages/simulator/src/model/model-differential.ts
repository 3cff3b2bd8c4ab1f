/** Runs the model and the product on the same records, and reports the first difference. */

import type { Effect, LogRecord, ApplyOutcome, Tables } from "@holdfast/engine";

import {
  compare,
  compareEffects,
  compareInvocation,
  compareMessages,
  compareObject,
  compareOutcomes,
  comparePartition,
  type Difference,
} from "./compare.ts";
import { Model } from "./model.ts";

export class ModelDifferential {
  readonly model = new Model();

  /**
   * Applies the next log record to the model, and compares the result with the product's `outcome` and `effects` if they are
   * given. Neither is available during a log replay. If `tables` is given, the affected invocations and objects are compared
   * too. `tables` must already reflect this record.
   */
  apply(
    record: LogRecord,
    outcome?: ApplyOutcome,
    effects?: readonly Effect[],
    tables?: Tables,
  ): Difference[] {
    const applied = this.model.apply(record);
    const differences: Difference[] = [];
    if (outcome !== undefined)
      differences.push(...compareOutcomes(record.body.kind, applied.outcome, outcome));
    if (effects !== undefined) differences.push(...compareEffects(applied.effects, effects));
    if (tables === undefined) return differences;
    const { state } = this.model;
    if (effects !== undefined) differences.push(...compareMessages(this.model, effects, tables));
    if (state.placement !== undefined) differences.push(...comparePartition(this.model, tables));
    const { body } = record;
    // These records delete invocations, so the affected objects can no longer be looked up. Compare everything instead.
    if (body.kind === "expire" || body.kind === "purge") return [...differences, ...this.compareAll(tables)];
    if ("key" in body) differences.push(...compareObject(this.model, tables, body));
    const touched = new Set([...applied.effects.map(({ id }) => id), ...state.affected]);
    // In deployment records, `id` is a deployment id.
    if ("id" in body && !body.kind.endsWith("-deployment")) touched.add(body.id);
    for (const id of touched) {
      differences.push(...compareInvocation(this.model, tables, id));
      const target = tables.invocations.get(id)?.target;
      if (target !== undefined) differences.push(...compareObject(this.model, tables, target));
    }
    return differences;
  }

  /** Compares the entire state. The cost is proportional to its size. */
  compareAll(tables: Tables): Difference[] {
    return compare(this.model, tables);
  }
}
