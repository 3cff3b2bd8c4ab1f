/** The choices, the clock and the trace of one seed. */
import { hash } from "node:crypto";

import { seededRandom } from "@holdfast/testkit";

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
/** Customers start their work within this time. Outages and repairs fall within it too, except for the final repair. */
export const TRAFFIC_MS: number = 4 * MINUTE;

export interface SeedOptions {
  readonly seed: number;
  /** The features and subjects to disable. "deadline" also disables "orders.deadline". All other choices stay the same. */
  readonly without?: readonly string[] | undefined;
  readonly trace?: ((line: string) => void) | undefined;
}

interface Clock {
  now(): number;
  after(ms: number, wake: () => void): unknown;
}

/** Each choice depends only on the seed and its own name, so adding or disabling one does not change the others. */
export class Scenario {
  readonly startedAt: number;
  readonly #options: SeedOptions;
  readonly #clock: Clock;
  readonly #features = new Map<string, boolean>();

  constructor(options: SeedOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.startedAt = clock.now();
  }

  random(name: string): () => number {
    return seededRandom(hash("sha1", `${this.#options.seed} ${name}`, "buffer").readUInt32BE());
  }

  has(feature: string, probability = 0.5): boolean {
    const known = this.#features.get(feature);
    if (known !== undefined) return known;
    const isDisabled = this.#options.without?.some((name) => `.${feature}`.endsWith(`.${name}`)) === true;
    const isEnabled = this.random(feature)() < probability && !isDisabled;
    this.#features.set(feature, isEnabled);
    if (isEnabled) this.trace(`with ${feature}`);
    return isEnabled;
  }

  /** Returns an integer with `min` ≤ x < `max`. */
  between(name: string, min: number, max: number): number {
    return min + Math.floor(this.random(name)() * (max - min));
  }

  pick<const Value>(name: string, values: readonly [Value, ...Value[]]): Value {
    return values[this.between(name, 0, values.length)] ?? values[0];
  }

  /** Returns names such as "order-1". */
  subjects(prefix: string, count: number): string[] {
    return Array.from({ length: count }, (_, index) => `${prefix}-${index + 1}`).filter((name) =>
      this.has(name, 1),
    );
  }

  /** Runs `act` for all subjects concurrently, each from a random time of the traffic period. */
  async spread(subjects: readonly string[], act: (subject: string) => Promise<unknown>): Promise<void> {
    await Promise.all(
      subjects.map((subject) => this.sleepUpTo(`${subject}.start`, TRAFFIC_MS).then(() => act(subject))),
    );
  }

  /** The virtual time since the start, in milliseconds. */
  get now(): number {
    return this.#clock.now() - this.startedAt;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#clock.after(ms, resolve));
  }

  sleepUpTo(name: string, msMax: number): Promise<void> {
    return this.sleep(this.between(name, 1, msMax));
  }

  trace(text: string, details?: unknown): void {
    this.#options.trace?.(
      `${(this.now / SECOND).toFixed(3).padStart(8)} ${text}${details === undefined ? "" : ` ${JSON.stringify(details)}`}`,
    );
  }
}
