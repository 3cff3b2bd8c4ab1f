/**
 * The idempotency keys of an invocation's steps. The SDK passes them to the steps, and the server computes the same keys
 * when it plans a restart. docs/reference/restarts.md describes the rules.
 */

/** The `lastCompletionId` value that makes a base apply to all steps. */
export const ALL_STEPS_ID = 0xffff_ffff;

/** Step keys that do not start with the invocation's own id. */
export type InheritedStepKeys = {
  /**
   * The key prefixes, sorted by ascending `lastCompletionId`. A step gets the key "base:completionId" from the first entry
   * whose `lastCompletionId` is at least the step's completion id.
   */
  readonly bases: ReadonlyArray<readonly [base: string, lastCompletionId: number]>;
  /**
   * The keys of individual steps, which take precedence over `bases`. `occurrence` is the number of earlier steps with the
   * same name.
   */
  readonly steps: ReadonlyArray<readonly [name: string, occurrence: number, key: string]>;
  /** The inherited keys under which an earlier invocation may have had an effect. A failed step with such a key is unknown. */
  readonly unknown?: readonly string[];
};

export class StepKeyGenerator {
  readonly #invocationId: string;
  readonly #bases: InheritedStepKeys["bases"];
  readonly #named = new Map<string, { seen: number; readonly keys: Map<number, string> }>();

  constructor(invocationId: string, { bases, steps }: InheritedStepKeys) {
    this.#invocationId = invocationId;
    this.#bases = bases;
    for (const [name, occurrence, key] of steps) {
      const named = this.#named.get(name) ?? { seen: 0, keys: new Map<number, string>() };
      this.#named.set(name, named);
      named.keys.set(occurrence, key);
    }
  }

  /** Returns the key of the next step. Call it once for each step, in journal order. */
  next(name: string, completionId: number): string {
    const named = this.#named.get(name);
    const key = named?.keys.get(named.seen);
    if (named !== undefined) named.seen += 1;
    const [base = this.#invocationId] = this.#bases.find(([, last]) => completionId <= last) ?? [];
    return key ?? stepIdempotencyKey(base, completionId);
  }
}

export function stepIdempotencyKey(base: string, completionId: number): string {
  return `${base}:${completionId}`;
}
