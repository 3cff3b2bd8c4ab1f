/**
 * Creates the spans of invocations. There are three kinds, all in one trace:
 *
 *   (the caller's span) ← invocation-start, when the invocation is accepted
 *                           ← invocation-attempt, one per attempt
 *                           ← invocation-end, from acceptance to outcome
 *
 * Every parent is sent before its children, which matters if an invocation sleeps for weeks. The span names and the
 * attributes that start with "restate." match Restate's server, so tools for its traces also work here. Spans are not
 * persisted, so an attempt that ends when this process dies has no span.
 */

import type { Invocation, JournalEntry, ApplyOutcome, RecordBody, Tables } from "@holdfast/engine";
import {
  MessageType,
  truncateText,
  type Result,
  type SdkMessage,
  redactAttemptError,
  redactFailureMessage,
} from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import type { EngineClock } from "../processor/engine-clock.ts";
import { SpanKind, type Span } from "./otlp-encoder.ts";
import { readTraceHeaders, TraceContexts, type TraceHeaders } from "./trace-contexts.ts";
import {
  isSampled,
  readTraceParent,
  spanIdOf,
  syntheticTraceParent,
  withParentSpan,
  type InvocationSpanKey,
} from "./trace-ids.ts";

/** A wall clock with sub-millisecond resolution, because most attempts take less than a millisecond. */
class PreciseClock {
  readonly #clock: Clock;
  /** The offset between `elapsed` and the wall clock. */
  #offset = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  now(): number {
    const wall = this.#clock.now();
    const elapsed = this.#clock.elapsed();
    const precise = this.#offset + elapsed;
    // The value is valid if it falls within the wall clock's current millisecond. Otherwise the clocks have drifted apart or
    // the wall clock was adjusted.
    if (precise >= wall && precise < wall + 1) return precise;
    this.#offset = wall - elapsed;
    return wall;
  }
}

/** Receives spans. An implementation never throws, and is responsible for reporting the spans that it drops. */
export interface SpanSink {
  add(span: Span): void;
}

export interface AttemptSpan {
  /** Returns the trace headers for the handler, so that the handler's own spans become children of the attempt. */
  headers(): TraceHeaders;
  /** Call this when the handler ends the attempt. */
  ended(by: SdkMessage): void;
  /** Call this when the attempt is lost or aborted. */
  failed(reason: string): void;
  /** Call this before proposing commands with these invocation ids. Call the returned function once they are durable. */
  calls(ids: readonly string[]): () => void;
}

type Row = Readonly<Invocation>;
type SpanFields = Pick<Span, "kind" | "start" | "attributes" | "failure"> & { readonly parentId?: string };

/** The maximum length of a handler- or caller-supplied string in a span, in characters. */
const TEXT_LENGTH_MAX = 1_024;
const TARGET_LENGTH_MAX = 4_096;

export class InvocationTracer {
  readonly #tables: Tables;
  readonly #engineClock: EngineClock;
  readonly #clock: PreciseClock;
  readonly #spans: SpanSink;
  readonly #contexts: TraceContexts;

  /** `clocks.wall` is the wall clock, which other programs also use for their spans. */
  constructor(
    tables: Tables,
    clocks: { readonly engine: EngineClock; readonly wall: Clock },
    spans: SpanSink,
  ) {
    this.#tables = tables;
    this.#engineClock = clocks.engine;
    this.#clock = new PreciseClock(clocks.wall);
    this.#spans = spans;
    this.#contexts = new TraceContexts(tables, (root) => ({ traceparent: syntheticTraceParent(root) }));
  }

  /** Call this when an external record is durable. */
  proposed(body: RecordBody, outcome: ApplyOutcome): void {
    if (!outcome.ok) return;
    if (body.kind === "restart-slice") for (const { record } of body.restarts) this.#accepted(record.newId);
    if (body.kind !== "invoke" && body.kind !== "restart") return;
    const { id, existed = false } = outcome.detail ?? {};
    if (id !== undefined && !existed) this.#accepted(id);
  }

  async proposing(body: RecordBody, outcome: Promise<ApplyOutcome>): Promise<ApplyOutcome> {
    this.proposed(body, await outcome);
    return outcome;
  }

  /** Reports that a new invocation is durable. `caller` is the span of the attempt that called it. */
  #accepted(id: string, caller?: string): void {
    const row = this.#tables.invocations.get(id);
    if (row === undefined) return;
    const input = this.#tables.journal(row, 1)[0];
    const context = this.#contexts.of(row, input);
    const { traceparent } = readTraceHeaders(input);
    const parentId = traceparent === undefined ? caller : readTraceParent(traceparent).spanId;
    this.#emitSpan(row, context, "start", {
      kind: SpanKind.Server,
      start: this.#wallTime(row.createdAt),
      attributes: [],
      failure: undefined,
      ...(parentId === undefined ? {} : { parentId }),
    });
  }

  /** Starts the span of an attempt. `input` is the first entry of its journal. */
  attempt(row: Row, input: JournalEntry | undefined): AttemptSpan {
    const context = this.#contexts.of(row, input);
    const { attempt: number, deployment } = row;
    const start = this.#clock.now();
    const end = (how: string, failure?: string): void =>
      this.#emitSpan(row, context, number, {
        kind: SpanKind.Client,
        start,
        attributes: [
          ["holdfast.attempt.number", number],
          ["holdfast.attempt.end", how],
          ...(deployment === undefined ? [] : [["restate.deployment.id", deployment] as const]),
        ],
        failure,
      });
    return {
      headers: () => ({
        ...context,
        traceparent: withParentSpan(context.traceparent, spanIdOf(row, number)),
      }),
      ended: (by) => {
        if (by.type === MessageType.Error) end("failed", `${by.code}: ${redactAttemptError(by)}`);
        else end(by.type === MessageType.Suspension ? "suspended" : "completed");
      },
      failed: (reason) => end("failed", reason),
      calls: (ids) => this.#calls(row, spanIdOf(row, number), ids),
    };
  }

  /**
   * Returns a function that reports the invocations that these calls created. Ids that already exist are skipped, because
   * commands can also refer to existing invocations.
   */
  #calls({ id: caller }: Row, span: string, ids: readonly string[]): () => void {
    const { invocations } = this.#tables;
    const unknown = ids.filter((id) => invocations.get(id) === undefined);
    return () => {
      for (const id of new Set(unknown))
        if (invocations.get(id)?.source.id === caller) this.#accepted(id, span);
    };
  }

  /** Call this when an invocation's completion is durable. */
  completed(id: string, result: Result): void {
    const row = this.#tables.invocations.get(id);
    if (row === undefined) return;
    const context = this.#contexts.recall(id) ?? this.#contexts.of(row, this.#tables.journal(row, 1)[0]);
    const failure = result.kind === "failure" ? result.failure : undefined;
    this.#emitSpan(row, context, "end", {
      kind: SpanKind.Internal,
      start: this.#wallTime(row.createdAt),
      attributes: [
        ["restate.invocation.result", failure === undefined ? "success" : "failure"],
        ...(failure === undefined ? [] : [["restate.invocation.error.code", failure.code] as const]),
      ],
      failure: failure && redactFailureMessage(failure),
    });
  }

  /** Converts engine time, which may be ahead of the wall clock, to wall-clock time. */
  #wallTime(at: number): number {
    return at - this.#engineClock.aheadOfWall;
  }

  #emitSpan(row: Row, context: TraceHeaders, what: InvocationSpanKey, fields: SpanFields): void {
    const parent = readTraceParent(context.traceparent);
    // The trace is not sampled.
    if (!isSampled(parent)) return;
    const { service, key, handler } = row.target;
    const target = key === "" ? `${service}/${handler}` : `${service}/${key}/${handler}`;
    const name = typeof what === "number" ? "invocation-attempt" : `invocation-${what}`;
    this.#spans.add({
      ...fields,
      traceId: parent.traceId,
      spanId: spanIdOf(row, what),
      parentId: what === "start" ? fields.parentId : spanIdOf(row, "start"),
      traceState: context.tracestate,
      // Omit the key, because tools group spans by name.
      name: `${name} ${service}/${handler}`,
      end: Math.max(fields.start, this.#clock.now()),
      attributes: [
        ["restate.invocation.id", row.id],
        ["restate.invocation.target", truncateText(target, TARGET_LENGTH_MAX)],
        ...fields.attributes,
      ],
      failure: fields.failure === undefined ? undefined : truncateText(fields.failure, TEXT_LENGTH_MAX),
    });
  }
}
