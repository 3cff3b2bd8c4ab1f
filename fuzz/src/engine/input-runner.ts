/** Runs inputs against a target one at a time and reports findings. */
import { ALLOCATED_BYTES_MAX, Guard } from "./guard.ts";
import { Finding, type Target } from "./target.ts";

/** Tracks which input is running, so that another thread can identify an input that hangs. */
export type InputTracker = {
  begin(input: Uint8Array): void;
  end(): void;
};

const NO_TRACKER: InputTracker = { begin: () => {}, end: () => {} };

export class InputRunner {
  readonly #target: Target;
  readonly #watch: InputTracker;
  readonly #guard = new Guard();
  /** The first unhandled rejection or uncaught error. */
  #stray: { readonly error: unknown } | undefined;
  executions = 0;

  constructor(target: Target, watch: InputTracker = NO_TRACKER) {
    this.#target = target;
    this.#watch = watch;
  }

  /** Also reports errors that `run` does not throw, because they come from a callback or from a promise that is not awaited. */
  catchStray(): Disposable {
    const note = (error: unknown): void => {
      this.#stray ??= { error };
    };
    process.on("unhandledRejection", note);
    process.on("uncaughtException", note);
    return {
      [Symbol.dispose]: () => {
        process.off("unhandledRejection", note);
        process.off("uncaughtException", note);
      },
    };
  }

  /** Runs one input and returns its finding, or undefined if there is none. */
  async run(input: Uint8Array): Promise<unknown> {
    this.executions += 1;
    this.#watch.begin(input);
    try {
      // Pass a copy, because decoders return views of their input. Avoid `Buffer`, which is never deeply equal to a
      // `Uint8Array`.
      const running = this.#target.run(new Uint8Array(input));
      if (running !== undefined) await running;
      return this.#takeStray();
    } catch (error) {
      return error ?? new Finding("the target threw null or undefined");
    } finally {
      this.#watch.end();
    }
  }

  /** Like `run`, but also performs the checks that are too expensive to run for every input. */
  async runAlone(input: Uint8Array): Promise<unknown> {
    const before = this.#guard.allocated();
    const found = await this.run(input);
    return found ?? this.#checkShared() ?? this.#checkMemory(before);
  }

  /** Runs the inputs in order, and returns the first one that produces a finding together with that finding. */
  async runAll(
    inputs: readonly Uint8Array[],
  ): Promise<{ readonly input: Uint8Array; readonly found: unknown } | undefined> {
    const before = this.#guard.allocated();
    for (const input of inputs) {
      const found = await this.run(input);
      if (found !== undefined) return { input, found };
    }
    if (this.#checkShared() === undefined && this.#checkMemory(before) === undefined) return undefined;
    for (const input of inputs) {
      const found = await this.runAlone(input);
      if (found !== undefined) return { input, found };
    }
    return undefined;
  }

  #takeStray(): unknown {
    const stray = this.#stray;
    this.#stray = undefined;
    return stray === undefined
      ? undefined
      : (stray.error ?? new Finding("an unhandled rejection or exception had no error value"));
  }

  #checkShared(): unknown {
    try {
      this.#guard.check();
      return undefined;
    } catch (error) {
      return error;
    }
  }

  #checkMemory(before: number): unknown {
    const grown = this.#guard.allocated() - before;
    return grown > ALLOCATED_BYTES_MAX ? new Finding(`${grown} bytes were allocated`) : undefined;
  }
}

/** Returns a deduplication key for a finding: the error message without its numbers, and the location where it was thrown. */
export function findingKey(found: unknown): string {
  if (!(found instanceof Error)) return String(found);
  const frame = /\/(?:packages|fuzz)\/.*?:\d+/.exec(found.stack ?? "")?.[0] ?? "";
  const [line = ""] = found.message.split("\n");
  // A stack overflow occurs at an arbitrary location, so ignore the location.
  const place = /call stack/.test(line) ? "" : frame;
  return `${found.name}: ${line.replaceAll(/\d+|"[^"]*"/g, "#").slice(0, 80)} ${place}`;
}

/** Shrinks an input by removing the bytes that are not needed to reproduce the finding. */
export async function minimise(
  attempts: InputRunner,
  input: Uint8Array,
  key: string,
  attemptsMax: number,
): Promise<Uint8Array> {
  let small = input;
  let left = attemptsMax;
  for (
    let chunkSize = Math.ceil(small.length / 2);
    chunkSize >= 1;
    chunkSize = chunkSize === 1 ? 0 : Math.ceil(chunkSize / 2)
  ) {
    for (let at = 0; at < small.length && left > 0; left--) {
      const shorter = Buffer.concat([small.subarray(0, at), small.subarray(at + chunkSize)]);
      const found = await attempts.runAlone(shorter);
      if (found !== undefined && findingKey(found) === key) small = shorter;
      else at += chunkSize;
    }
  }
  return small;
}
