/** Generates the default values of schemas, and records which values steps report to the outside world. */
export class DrawnDefaults {
  readonly #reported = new Map<object | string, Map<string, string>>();
  #count = 0;

  draw(): string {
    this.#count += 1;
    return `default-${this.#count}`;
  }

  /**
   * Returns the first value that was reported at this place in the program. `invocation` identifies the invocation: pass its
   * `Account` if ids can be reused, and otherwise its id.
   */
  firstReported(invocation: object | string, path: string, reported: string): string {
    const byPlace = this.#reported.get(invocation) ?? new Map<string, string>();
    const first = byPlace.get(path) ?? reported;
    this.#reported.set(invocation, byPlace.set(path, first));
    return first;
  }
}
