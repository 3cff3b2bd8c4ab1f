/** The part of a world that schemas draw their defaults from, and that steps tell them to. */
export class DrawnDefaults {
  readonly #told = new Map<string, string>();
  #count = 0;

  draw(): string {
    this.#count += 1;
    return `default-${this.#count}`;
  }

  firstTold(invocation: string, place: string, told: string): string {
    const key = `${invocation} ${place}`;
    const first = this.#told.get(key) ?? told;
    this.#told.set(key, first);
    return first;
  }
}
