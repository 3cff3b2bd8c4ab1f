/**
 * Tracks user actions that are still waiting for the server's response, so that pages can immediately show them as in
 * progress. Repeated clicks send only one request. If an action fails, its error is kept until the next attempt.
 */

export type Deed = {
  /** A label without a final period, such as "Stopping it". */
  readonly words: string;
  readonly problem?: unknown;
};

export class Deeds {
  readonly #deeds = new Map<string, Deed>();
  readonly #listeners = new Set<() => void>();

  /** Returns the action for `target`. Each target has at most one action at a time. */
  get(target: string): Deed | undefined {
    return this.#deeds.get(target);
  }

  /**
   * Runs an action. Resolves with true if it succeeds, and with false if it fails or another action on the target is in
   * progress.
   */
  async perform(target: string, words: string, work: () => Promise<unknown>): Promise<boolean> {
    const other = this.#deeds.get(target);
    if (other !== undefined && other.problem === undefined) return false;
    this.#set(target, { words });
    try {
      await work();
      this.#set(target, undefined);
      return true;
    } catch (problem) {
      this.#set(target, { words, problem: problem ?? "Unknown error." });
      return false;
    }
  }

  forget(target: string): void {
    if (this.#deeds.get(target)?.problem !== undefined) this.#set(target, undefined);
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #set(target: string, deed: Deed | undefined): void {
    if (deed === undefined) this.#deeds.delete(target);
    else this.#deeds.set(target, deed);
    for (const listener of this.#listeners) listener();
  }
}
