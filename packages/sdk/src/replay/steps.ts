/** Steps of an attempt without a recorded result: held back until the replay is over, or running. */
import type { Operation } from "./operation.ts";
import type { RunStep } from "./run-step.ts";

export class Steps {
  /** Steps that have started and are neither settled nor dropped. */
  readonly #active = new Set<RunStep>();
  #held: RunStep[] = [];
  #mayStart = false;
  #isClosed = false;
  readonly #mustWait: () => boolean;

  /** @param mustWait While it returns true, steps are held back after the replay too. `release` starts them. */
  constructor(mustWait: () => boolean) {
    this.#mustWait = mustWait;
  }

  get active(): readonly RunStep[] {
    return [...this.#active];
  }

  /** True if the replay is over. Steps then start at once. */
  get mayStart(): boolean {
    return this.#mayStart;
  }

  /** Starts a step, but not before the replay is over: a later entry of the journal may hold its result. */
  add(step: RunStep): void {
    if (this.#mayStart && !this.#mustWait()) this.#start(step);
    else this.#held.push(step);
  }

  /** Call when the replay is over: starts the steps that were held back. */
  release(): void {
    this.#mayStart = true;
    if (this.#mustWait()) return;
    const held = this.#held;
    this.#held = [];
    for (const step of held) {
      if (this.#isClosed) return; // A step that was started here has ended the attempt.
      if (!step.operation.isSettled && step.state === "held") this.#start(step);
    }
  }

  /** Adds the steps that `mustWait` holds back. They count as awaited, because they would be running by now. */
  withHeld(awaited: readonly Operation[]): readonly Operation[] {
    if (!this.#mustWait()) return awaited;
    const held = this.#held.map(({ operation }) => operation).filter(({ isSettled }) => !isSettled);
    return [...new Set([...awaited, ...held])];
  }

  /** Call when the result of a step is recorded. If its function is still running, its result is not needed. */
  settled(step: RunStep): void {
    this.#active.delete(step);
    if (step.state !== "proposed") step.drop(RECORDED);
  }

  /** Drops all steps. If `blocks` is true, later executions wait until the functions of these have ended. */
  drop(reason: unknown, blocks = true): void {
    for (const step of this.#active) step.drop(reason, blocks);
    for (const step of this.#held) step.drop(reason, blocks);
    this.#active.clear();
    this.#held = [];
  }

  /** Drops all steps, and starts no further ones. */
  close(reason: unknown, blocks: boolean): void {
    this.#isClosed = true;
    this.drop(reason, blocks);
  }

  /** Starts no further steps. Running functions continue, and the next attempt takes their results. */
  leave(): void {
    this.#isClosed = true;
    for (const step of this.#active) step.leave();
    this.#active.clear();
    this.#held = [];
  }

  #start(step: RunStep): void {
    this.#active.add(step);
    step.start();
  }
}

const RECORDED = new Error("the result of this step has been recorded already");

/** The number that a list of the Start has for a step; 0 if it has none. */
export function valueFor(values: ReadonlyArray<readonly [number, number]>, completionId: number): number {
  for (const [id, value] of values) if (id === completionId) return value;
  return 0;
}
