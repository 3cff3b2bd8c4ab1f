/** Runs the model and the product on the same records, and reports the first difference. */

import type { Effect, LogRecord, Outcome, Tables } from "@holdfast/engine";

import {
  compare,
  compareEffects,
  compareInvocation,
  compareObject,
  compareOutcomes,
  type Difference,
} from "./compare.ts";
import { Model } from "./model.ts";

export class ModelDifferential {
  readonly model = new Model();

  /**
   * The next record of the log, with what the product made of it where that is known (a replay knows neither). With
   * `tables`, as of this record, the invocations and objects that it concerns are compared as well.
   */
  apply(record: LogRecord, outcome?: Outcome, effects?: readonly Effect[], tables?: Tables): Difference[] {
    const applied = this.model.apply(record);
    const differences: Difference[] = [];
    if (outcome !== undefined)
      differences.push(...compareOutcomes(record.body.kind, applied.outcome, outcome));
    if (effects !== undefined) differences.push(...compareEffects(applied.effects, effects));
    if (tables === undefined) return differences;
    const { body } = record;
    // What they have removed no longer names its object.
    if (body.kind === "expire" || body.kind === "purge") return [...differences, ...this.compareAll(tables)];
    if ("key" in body) differences.push(...compareObject(this.model, tables, body));
    const touched = new Set(applied.effects.map(({ id }) => id));
    // The other ids are those of deployments.
    if ("id" in body && !body.kind.endsWith("-deployment")) touched.add(body.id);
    for (const id of touched) {
      differences.push(...compareInvocation(this.model, tables, id));
      const target = tables.invocations.get(id)?.target;
      if (target !== undefined) differences.push(...compareObject(this.model, tables, target));
    }
    return differences;
  }

  /** Everything; costs as much as there is. */
  compareAll(tables: Tables): Difference[] {
    return compare(this.model, tables);
  }
}
