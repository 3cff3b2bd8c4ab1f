/**
 * The idempotency keys of an invocation's steps. The SDK hands them to the steps, and the server works out the same ones when it
 * plans a restart. docs/identities.md has the rules.
 */

/** Stands for all steps, as the last completion id of a base. */
export const ALL_STEPS = 0xffff_ffff;

/** Keys that do not begin with the invocation's own id. */
export type KeptKeys = {
  /** Steps up to this completion id have the key "base:completionId". Ascending; the first that fits counts. */
  readonly bases: ReadonlyArray<readonly [base: string, lastCompletionId: number]>;
  /** Keys of single steps, which count before `bases`. `occurrence`: how many steps with this name come before it. */
  readonly steps: ReadonlyArray<readonly [name: string, occurrence: number, key: string]>;
};

export class StepKeys {
  readonly #invocationId: string;
  readonly #bases: KeptKeys["bases"];
  readonly #named = new Map<string, { seen: number; readonly keys: Map<number, string> }>();

  constructor(invocationId: string, { bases, steps }: KeptKeys) {
    this.#invocationId = invocationId;
    this.#bases = bases;
    for (const [name, occurrence, key] of steps) {
      const named = this.#named.get(name) ?? { seen: 0, keys: new Map<number, string>() };
      this.#named.set(name, named);
      named.keys.set(occurrence, key);
    }
  }

  /** Call once for each step, in the order of the journal. */
  next(name: string, completionId: number): string {
    const named = this.#named.get(name);
    const key = named?.keys.get(named.seen);
    if (named !== undefined) named.seen += 1;
    const [base = this.#invocationId] = this.#bases.find(([, last]) => completionId <= last) ?? [];
    return key ?? stepKey(base, completionId);
  }
}

export function stepKey(base: string, completionId: number): string {
  return `${base}:${completionId}`;
}
