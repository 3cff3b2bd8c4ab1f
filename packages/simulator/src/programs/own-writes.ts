/**
 * Records an invocation's state writes. Each attempt runs the program from the start, and no other invocation can write
 * while this invocation holds the lock. An attempt must therefore always read its own earlier writes, regardless of crashes.
 */
export class OwnWrites {
  /** The JSON value of each key that was written, or `undefined` if it was cleared. Untouched keys are absent. */
  readonly #values = new Map<string, string | undefined>();
  #hasClearedAll = false;

  set(key: string, value: unknown): void {
    this.#values.set(key, JSON.stringify(value));
  }

  clear(key: string): void {
    this.#values.set(key, undefined);
  }

  clearAll(): void {
    this.#values.clear();
    this.#hasClearedAll = true;
  }

  /** Returns the expected result of reading `key` now, or `undefined` if that depends on earlier invocations. */
  read(key: string): { readonly json: string | undefined } | undefined {
    if (!this.#values.has(key) && !this.#hasClearedAll) return undefined;
    return { json: this.#values.get(key) };
  }

  /**
   * Returns a function that checks a list of keys against the writes so far and describes any mismatch. Call this when the
   * read is issued.
   */
  keysCheck(): (keys: readonly string[]) => string | undefined {
    const present = [...this.#values].filter(([, json]) => json !== undefined).map(([key]) => key);
    const absent = [...this.#values].filter(([, json]) => json === undefined).map(([key]) => key);
    const isComplete = this.#hasClearedAll;
    return (keys) => {
      const missing = present.filter((key) => !keys.includes(key));
      const left = keys.filter((key) => absent.includes(key) || (isComplete && !present.includes(key)));
      if (missing.length === 0 && left.length === 0) return undefined;
      return `The state keys are [${keys.join()}]. Set but missing: [${missing.join()}]. Cleared but present: [${left.join()}]`;
    };
  }
}
