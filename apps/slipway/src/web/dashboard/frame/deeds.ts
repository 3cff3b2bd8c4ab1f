/**
 * What somebody has pressed and the server has not answered yet. Pages say so at once. The same thing is asked for once, however often
 * its button is pressed. If it fails, its reason stays until the next try.
 */

export type Deed = {
  /** As a sentence without an end: "Stopping it". */
  readonly words: string;
  readonly problem?: unknown;
};

export class Deeds {
  readonly #deeds = new Map<string, Deed>();
  readonly #listeners = new Set<() => void>();

  /** `target`: only one thing is done with it at a time. */
  get(target: string): Deed | undefined {
    return this.#deeds.get(target);
  }

  /** Resolves when it has ended, with whether it went well. */
  async perform(target: string, words: string, work: () => Promise<unknown>): Promise<boolean> {
    const other = this.#deeds.get(target);
    if (other !== undefined && other.problem === undefined) return false;
    this.#set(target, { words });
    try {
      await work();
      this.#set(target, undefined);
      return true;
    } catch (problem) {
      this.#set(target, { words, problem: problem ?? "It failed without a reason." });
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
