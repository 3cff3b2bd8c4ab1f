/** Mutates inputs with a few random edits, which often insert pieces of other inputs or the target's tokens. */
import type { Random } from "./random.ts";
import type { Target } from "./target.ts";

export const INPUT_BYTES_MAX = 4096;
/** Occasionally an input may grow to this size, to test deep nesting and long inputs. */
const LONG_INPUT_BYTES_MAX = 256 * 1024;
const LONG_ONE_IN = 400;
const EDITS_MAX = 8;

/** Delimiters that can be nested around a JSON value any number of times. */
const WRAPPINGS: ReadonlyArray<readonly [open: string, close: string]> = [
  ["[", "]"],
  ['{"a":', "}"],
  ['{"$map":[[1,', "]]}"],
];
const WRAPPED_MAX = 30_000;

/** Boundary values, at which off-by-one errors in lengths and counters are most likely. */
const EDGES = [0, 1, 2, 3, 4, 7, 8, 15, 16, 31, 32, 63, 64, 100, 127, 128, 192, 224, 240, 254, 255];

export class Mutator {
  readonly #random: Random;
  readonly #tokens: readonly Uint8Array[];
  readonly #hasJson: boolean;

  constructor(random: Random, { tokens = [], hasJson = false }: Pick<Target, "tokens" | "hasJson">) {
    this.#random = random;
    this.#tokens = tokens.map((token) => Buffer.from(token, "latin1"));
    this.#hasJson = hasJson;
  }

  /** Returns a mutation of `input`, which may include pieces of `other`. */
  mutate(input: Uint8Array, other: Uint8Array): Uint8Array {
    const random = this.#random;
    // Apply deep nesting on its own. With other edits, the input would probably be rejected for those instead.
    if (this.#hasJson && random.oneIn(LONG_ONE_IN)) return this.#wrap(input, WRAPPED_MAX);
    // Do not use `slice`: on a `Buffer` it returns a view, so the edits would modify the original input.
    let bytes: Uint8Array = new Uint8Array(input);
    for (let edits = random.length(EDITS_MAX); edits > 0; edits--) bytes = this.#edit(bytes, other);
    if (random.oneIn(LONG_ONE_IN)) return this.#repeat(bytes, LONG_INPUT_BYTES_MAX);
    return bytes.length > INPUT_BYTES_MAX ? bytes.slice(0, INPUT_BYTES_MAX) : bytes;
  }

  #edit(bytes: Uint8Array, other: Uint8Array): Uint8Array {
    const random = this.#random;
    if (this.#hasJson && random.oneIn(3)) return this.#editValue(bytes);
    const at = random.below(bytes.length + 1);
    switch (random.below(11)) {
      case 0:
        return changed(bytes, at, (byte) => byte ^ (1 << random.below(8)));
      case 1:
        return changed(bytes, at, () => random.below(256));
      case 2:
        return changed(bytes, at, () => random.pick(EDGES) ?? 0);
      case 3:
        return changed(bytes, at, (byte) => byte + (random.oneIn(2) ? 1 : -1));
      case 4:
        return replaced(bytes, at, random.length(bytes.length - at), NOTHING);
      case 5:
        return replaced(bytes, at, 0, this.#noise());
      case 6:
        return replaced(bytes, at, 0, this.#chunk(bytes));
      case 7:
        return replaced(bytes, at, random.oneIn(2) ? 0 : random.length(16), this.#chunk(other));
      case 8:
        // Crossover: the head of one input and the tail of the other.
        return replaced(bytes, at, bytes.length, other.subarray(random.below(other.length + 1)));
      case 9:
        return this.#repeat(bytes, INPUT_BYTES_MAX);
      default:
        return this.#withToken(bytes, at);
    }
  }

  #editValue(bytes: Uint8Array): Uint8Array {
    if (this.#random.oneIn(4)) return this.#wrap(bytes, 4);
    const { at, length } = this.#value(bytes);
    const token = this.#random.pick(this.#tokens) ?? NOTHING;
    return replaced(bytes, at, length, token);
  }

  #wrap(bytes: Uint8Array, timesMax: number): Uint8Array {
    const { at, length } = this.#value(bytes);
    const times = 1 + this.#random.below(timesMax);
    const [open, close] = this.#random.pick(WRAPPINGS) ?? ["", ""];
    const value = Buffer.from(bytes.subarray(at, at + length)).toString("latin1");
    return replaced(
      bytes,
      at,
      length,
      Buffer.from(open.repeat(times) + value + close.repeat(times), "latin1"),
    );
  }

  /** Picks a random span between two JSON delimiters, which is likely to be a primitive value. */
  #value(bytes: Uint8Array): { readonly at: number; readonly length: number } {
    const from = this.#random.below(bytes.length);
    let at = from;
    while (at > 0 && !BEFORE_VALUE.has(bytes[at - 1] ?? 0)) at--;
    let end = from;
    while (end < bytes.length && !BEHIND_VALUE.has(bytes[end] ?? 0)) end++;
    return { at, length: Math.max(0, end - at) };
  }

  #withToken(bytes: Uint8Array, at: number): Uint8Array {
    const token = this.#random.pick(this.#tokens) ?? this.#noise();
    return replaced(bytes, at, this.#random.oneIn(2) ? 0 : token.length, token);
  }

  #noise(): Uint8Array {
    return Uint8Array.from({ length: this.#random.length(16) }, () => this.#random.below(256));
  }

  #chunk(bytes: Uint8Array): Uint8Array {
    const from = this.#random.below(bytes.length);
    return bytes.slice(from, from + this.#random.length(bytes.length - from));
  }

  /** Inserts many consecutive copies of a piece of the input or of a token. */
  #repeat(bytes: Uint8Array, bytesMax: number): Uint8Array {
    const random = this.#random;
    const token = random.oneIn(2) ? random.pick(this.#tokens) : undefined;
    const at = random.below(bytes.length);
    const chunk = token ?? bytes.slice(at, at + 1 + random.below(6));
    const capacity = bytesMax - bytes.length;
    if (chunk.length === 0 || capacity < chunk.length) return bytes;
    const copies = 1 + random.below(Math.floor(capacity / chunk.length));
    return replaced(bytes, at, 0, Buffer.alloc(copies * chunk.length, chunk));
  }
}

const BEFORE_VALUE = new Set(Buffer.from("[{:,"));
const BEHIND_VALUE = new Set(Buffer.from(",]}"));
const NOTHING = new Uint8Array(0);

function changed(bytes: Uint8Array, at: number, change: (byte: number) => number): Uint8Array {
  const byte = bytes[at];
  if (byte !== undefined) bytes[at] = change(byte);
  return bytes;
}

function replaced(bytes: Uint8Array, at: number, length: number, by: Uint8Array): Uint8Array {
  return Buffer.concat([bytes.subarray(0, at), by, bytes.subarray(Math.min(bytes.length, at + length))]);
}
