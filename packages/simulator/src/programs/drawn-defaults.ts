/** The part of a world that schemas draw their defaults from, and that steps tell them to. */
export class DrawnDefaults {
  readonly #told = new Map<object | string, Map<string, string>>();
  #count = 0;

  draw(): string {
    this.#count += 1;
    return `default-${this.#count}`;
  }

  /** `invocation`: its account where ids can come again, or else its id. */
  firstTold(invocation: object | string, place: string, told: string): string {
    const byPlace = this.#told.get(invocation) ?? new Map<string, string>();
    const first = byPlace.get(place) ?? told;
    this.#told.set(invocation, byPlace.set(place, first));
    return first;
  }
}
