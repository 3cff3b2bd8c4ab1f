/**
 * Checks the invariants that apply to every target: no input pollutes a shared prototype or allocates excessive memory.
 * These checks cost more than most inputs, so they run once per batch, and per input only after a batch fails.
 */
import { Finding } from "./target.ts";

const SHARED: ReadonlyArray<readonly [name: string, object]> = [
  ["Object.prototype", Object.prototype],
  ["Array.prototype", Array.prototype],
  ["Function.prototype", Function.prototype],
  ["String.prototype", String.prototype],
  ["Uint8Array.prototype", Uint8Array.prototype],
  ["Map.prototype", Map.prototype],
  ["Error.prototype", Error.prototype],
  ["globalThis", globalThis],
];

/** Far more than any input needs. A decoder that allocates more has trusted a length before checking it. */
export const ALLOCATED_BYTES_MAX: number = 128 * 1024 * 1024;

export class Guard {
  readonly #known = SHARED.map(([, object]) => new Set(Reflect.ownKeys(object)));

  /** Throws a `Finding` if a shared object has new properties, and removes those properties. */
  check(): void {
    for (const [index, [name, object]] of SHARED.entries()) {
      const added = Reflect.ownKeys(object).filter((key) => this.#known[index]?.has(key) === false);
      for (const key of added) Reflect.deleteProperty(object, key);
      if (added.length > 0)
        throw new Finding(`${name} was polluted with the property ${added.map(String).join(", ")}`);
    }
  }

  /** Returns the bytes held by array buffers, including those that have not been garbage collected yet. */
  allocated(): number {
    return process.memoryUsage().arrayBuffers;
  }
}
