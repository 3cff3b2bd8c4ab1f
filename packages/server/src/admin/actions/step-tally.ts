import type { RestartPlan, RestartStepCount } from "@holdfast/protocol";

const NAMES_MAX = 100;

/** Aggregates the plans of many restarts by step name. */
export class StepTally {
  readonly #steps = new Map<string, { -readonly [Name in keyof RestartStepCount]: RestartStepCount[Name] }>();

  get steps(): readonly RestartStepCount[] {
    return [...this.#steps.values()];
  }

  add(plan: RestartPlan): void {
    const all = (["kept", "again"] as const).flatMap((fate) => plan[fate].map((step) => ({ ...step, fate })));
    for (const { type, name: own, detail, choiceName, fate, succeeded, sameKey } of all.toSorted(
      (a, b) => a.commandIndex - b.commandIndex,
    )) {
      // Use the detail as the name only for calls. The detail of a wait contains its time, which differs between
      // invocations.
      const name = own ?? (type === "Call" || type === "OneWayCall" ? detail : undefined) ?? type;
      const counted = this.#steps.get(name) ?? { name, kept: 0, again: 0, sameKey: 0 };
      if (this.#steps.size < NAMES_MAX) this.#steps.set(name, counted);
      counted[fate] += 1;
      if (choiceName !== undefined) counted.choiceName ??= choiceName;
      if (fate === "again" && !succeeded) counted.failed = (counted.failed ?? 0) + 1;
      if (sameKey === true) counted.sameKey += 1;
    }
  }
}
