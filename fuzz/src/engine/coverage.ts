/**
 * Tracks which parts of the product's source have run, using V8's block coverage from the same thread. The fuzzer adds no
 * instrumentation, so it measures the unmodified code.
 *
 * V8 reports nested source ranges with execution counts, and omits a range whose count equals that of its parent. Ranges are
 * therefore not comparable between samples, so coverage is tracked per character. A block is the text between two adjacent
 * range boundaries, out of all the boundaries that V8 has reported so far.
 */
import { Session, type Profiler } from "node:inspector";

/** Matches the product's source files. */
const OURS =
  /\/packages\/(?:protocol|engine|storage|server|sdk|client|cli)\/src\/(?!.*(?:\.(?:test|contract)\.ts|\/testing\/))/;

type Script = {
  /** One entry per character, set to 1 once that character has run. */
  covered: Uint8Array;
  /** The range boundaries seen so far. */
  readonly ends: Set<number>;
};

export class Coverage {
  readonly #session = new Session();
  readonly #scripts = new Map<string, Script>();
  #now = new Uint8Array(0);
  /** The positions that the last sample covered for the first time. */
  readonly #newest: Array<{ readonly covered: Uint8Array; readonly at: number }> = [];

  constructor() {
    this.#session.connect();
    this.#session.post("Profiler.enable");
    this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  }

  /** Samples the coverage since the last call. Returns true if any code ran for the first time. */
  sample(): boolean {
    let taken: readonly Profiler.ScriptCoverage[] = [];
    // In the same thread, the callback runs synchronously.
    this.#session.post("Profiler.takePreciseCoverage", (error, answer) => {
      if (error !== null) throw error;
      taken = answer.result;
    });
    this.#newest.length = 0;
    for (const script of taken) if (OURS.test(script.url)) this.#add(script);
    return this.#newest.length > 0;
  }

  /** Reverts the last sample, so that the code it newly covered counts as uncovered again. */
  undo(): void {
    for (const { covered, at } of this.#newest) covered[at] = 0;
    this.#newest.length = 0;
  }

  /** Marks all code as uncovered. */
  reset(): void {
    this.sample();
    for (const { covered } of this.#scripts.values()) covered.fill(0);
  }

  #add({ url, functions }: Profiler.ScriptCoverage): void {
    let length = 0;
    for (const { ranges } of functions) length = Math.max(length, ranges[0]?.endOffset ?? 0);
    const script = this.#scriptOf(url, length);
    if (this.#now.length < length) this.#now = new Uint8Array(length * 2);
    const now = this.#now.fill(0, 0, length);
    // V8 lists outer functions and ranges before inner ones, so the inner ones overwrite the outer ones.
    for (const { ranges } of functions) {
      for (const { startOffset, endOffset, count } of ranges) {
        script.ends.add(startOffset).add(endOffset);
        now.fill(count > 0 ? 1 : 0, startOffset, endOffset);
      }
    }
    const { covered } = script;
    for (let at = 0; at < length; at++) {
      if (now[at] === 0 || covered[at] !== 0) continue;
      covered[at] = 1;
      this.#newest.push({ covered, at });
    }
  }

  #scriptOf(url: string, length: number): Script {
    let script = this.#scripts.get(url);
    if (script === undefined)
      this.#scripts.set(url, (script = { covered: new Uint8Array(0), ends: new Set() }));
    if (script.covered.length < length) {
      const longer = new Uint8Array(length);
      longer.set(script.covered);
      script.covered = longer;
    }
    return script;
  }

  /** The number of covered blocks. */
  get blocks(): number {
    let blocks = 0;
    for (const { covered, ends } of this.#scripts.values()) {
      for (const start of ends) if (covered[start] === 1) blocks += 1;
    }
    return blocks;
  }

  close(): void {
    this.#session.post("Profiler.stopPreciseCoverage");
    this.#session.disconnect();
  }
}
