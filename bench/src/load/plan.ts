/** The messages exchanged between the benchmark and the load generator: plans and results. */
import type { Address } from "../http/connection.ts";
import type { RequestShape } from "../http/request-template.ts";
import type { HistogramCounts } from "./histogram.ts";

export interface LoadPlan {
  readonly target: Address;
  readonly request: RequestShape;
  /** The expected body of every response. If omitted, only the status is checked. */
  readonly expect?: string;
  /** Bodies to send in rotation instead of the body in `request`. Each response must echo the body that was sent. */
  readonly echoed?: readonly string[];
  readonly connections: number;
  /** Each key is a scattered counter followed by this suffix. Plans that run against the same server need different suffixes. */
  readonly keySuffix: string;
  /** The counter wraps around after this many keys. If omitted, each key is used once. */
  readonly keysMax?: number;
  readonly pace: ClosedLoop | OpenLoop;
}

/** Each connection sends its next request as soon as it receives the previous response. */
export interface ClosedLoop {
  readonly kind: "closed";
  readonly warmupMs: number;
  readonly durationMs: number;
  /** The measurement phase continues until at least this many requests have completed, however long that takes. */
  readonly operationsMin: number;
  /** Sends exactly this many requests, with no warm-up. The durations are ignored if this is set. */
  readonly operationsExactly?: number;
}

/** Requests are due at fixed times, regardless of the server's speed. Latency is measured from the time a request was due. */
export interface OpenLoop {
  readonly kind: "open";
  readonly perSecond: number;
  readonly warmupMs: number;
  readonly durationMs: number;
}

export interface LoadResult {
  /** The number of responses received during the measurement phase. */
  readonly operations: number;
  /** The total number of responses, including those before and after the measurement phase. */
  readonly operationsInAll: number;
  readonly elapsedMs: number;
  readonly latency: { readonly counts: HistogramCounts; readonly max: number };
  /** The generator's CPU time during the measurement phase. */
  readonly generatorCpuMicros: number;
}

export type LoadCommand = { readonly id: number; readonly plan: LoadPlan };

export type LoadEvent =
  | { readonly id: number; readonly kind: "measuring" }
  | { readonly id: number; readonly kind: "measured" }
  | { readonly id: number; readonly kind: "done"; readonly result: LoadResult }
  | { readonly id: number; readonly kind: "failed"; readonly message: string };

/** Returns the pace of a plan that sends this many requests. */
export function exactly(operations: number): ClosedLoop {
  return { kind: "closed", warmupMs: 0, durationMs: 0, operationsMin: 0, operationsExactly: operations };
}
