/** A fuzz target: one decoder, or a few related ones. */
import { inspect } from "node:util";

export type Target = {
  readonly name: string;
  /** The decoders, as named in fuzz/README.md. */
  readonly decodes: string;
  /** Returns valid inputs to start from. */
  readonly seeds: () => readonly Uint8Array[];
  /** A dictionary of fragments for the mutator to insert. */
  readonly tokens?: readonly string[];
  /** True if the inputs contain JSON. The mutator then also replaces and nests JSON values. */
  readonly hasJson?: boolean;
  /**
   * Passes one input to the decoders. Returns normally if the input is accepted, or rejected with a documented error. Throws
   * on a finding.
   */
  readonly run: (input: Uint8Array) => void | Promise<void>;
};

/** Thrown by `run` when an input violates an invariant. */
export class Finding extends Error {
  override readonly name = "Finding";
}

/**
 * Runs a decoder. Returns `undefined` if it throws one of the expected errors in `rejections`. Any other error propagates as a
 * finding.
 */
export function tryDecode<T>(
  rejections: ReadonlyArray<abstract new (...args: never[]) => Error>,
  decode: () => T,
): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (rejections.some((rejection) => error instanceof rejection)) return undefined;
    throw error;
  }
}

export function require(holds: boolean, promise: string, ...shown: readonly unknown[]): void {
  if (holds) return;
  throw new Finding([promise, ...shown.map((value) => show(value))].join("\n  "));
}

function show(value: unknown): string {
  const text = typeof value === "string" ? value : inspectShort(value);
  return text.length > 300 ? `${text.slice(0, 300)}…` : text;
}

function inspectShort(value: unknown): string {
  return value instanceof Uint8Array ? Buffer.from(value).toString("hex") : inspect(value, { depth: 4 });
}
