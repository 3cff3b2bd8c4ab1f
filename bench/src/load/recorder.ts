/** Counts the responses received during the measurement phase of a plan. */
import type { Response } from "../http/response-parser.ts";
import { Histogram } from "./histogram.ts";
import type { LoadResult } from "./plan.ts";

const NS_PER_MS = 1e6;
const SHOWN_BODY_CHARACTERS = 300;

export class Recorder {
  readonly #histogram = new Histogram();
  #inAll = 0;
  #isMeasuring = false;
  #startedAt = 0;
  #endedAt = 0;
  #cpu = process.cpuUsage();

  get measured(): number {
    return this.#histogram.total;
  }

  get inAll(): number {
    return this.#inAll;
  }

  begin(): void {
    this.#isMeasuring = true;
    this.#startedAt = performance.now();
    this.#cpu = process.cpuUsage();
  }

  end(): void {
    this.#isMeasuring = false;
    this.#endedAt = performance.now();
    this.#cpu = process.cpuUsage(this.#cpu);
  }

  /**
   * Records a response, or returns a description of the problem if it is invalid. If `expected` is given, the body must
   * match it.
   */
  take(response: Response, dueMs: number, expected: Buffer | undefined): string | undefined {
    const problem = problemOf(response, expected);
    if (problem !== undefined) return problem;
    this.#inAll += 1;
    if (this.#isMeasuring) this.#histogram.record((performance.now() - dueMs) * NS_PER_MS);
    return undefined;
  }

  result(): LoadResult {
    return {
      operations: this.#histogram.total,
      operationsInAll: this.#inAll,
      elapsedMs: this.#endedAt - this.#startedAt,
      latency: { counts: this.#histogram.counts(), max: this.#histogram.max },
      generatorCpuMicros: this.#cpu.user + this.#cpu.system,
    };
  }
}

function problemOf({ status, body }: Response, expected: Buffer | undefined): string | undefined {
  const isGood = status >= 200 && status < 300;
  if (isGood && (expected === undefined || expected.equals(body))) return undefined;
  const shown = body.subarray(0, SHOWN_BODY_CHARACTERS).toString();
  return isGood ? `unexpected response body: ${shown}` : `status ${status}: ${shown}`;
}
