/** Generates the default values of schemas, and records which values steps report to the outside world. */
export class DrawnDefaults {
  readonly #told = new Map<object | string, Map<string, string>>();
  #count = 0;

  draw(): string {
    this.#count += 1;
    return `default-${this.#count}`;
  }

  /**
   * Returns the first value that was reported at this place in the program. `invocation` identifies the invocation: pass its
   * `Account` if ids can be reused, and otherwise its id.
   */
  firstTold(invocation: object | string, place: string, told: string): string {
    const byPlace = this.#told.get(invocation) ?? new Map<string, string>();
    const first = byPlace.get(place) ?? told;
    this.#told.set(invocation, byPlace.set(place, first));
    return first;
  }
}
