/** Computes the trace context that the interceptors of a Holdfast SDK receive. */

import type { Invocation, JournalEntry, Tables } from "@holdfast/engine";
import type { AttemptTraceContext } from "@holdfast/protocol";

import type { AttemptSpan } from "./invocation-tracer.ts";
import { TraceContexts, type TraceHeaders } from "./trace-contexts.ts";
import { readTraceParent, traceParentOf } from "./trace-ids.ts";

export class AttemptTraces {
  readonly #contexts: TraceContexts;
  /** The contexts that no caller supplied. Their span does not exist, so it must not become a parent. */
  readonly #derived = new WeakSet<TraceHeaders>();

  constructor(tables: Tables) {
    this.#contexts = new TraceContexts(tables, (root) => {
      const context = { traceparent: traceParentOf(root) };
      this.#derived.add(context);
      return context;
    });
  }

  /** `span` is undefined if the server exports no spans. */
  of(
    row: Readonly<Invocation>,
    input: JournalEntry | undefined,
    span: AttemptSpan | undefined,
  ): AttemptTraceContext {
    const context = this.#contexts.of(row, input);
    const isNewTrace = this.#derived.has(context);
    const parent = span?.headers() ?? (isNewTrace ? undefined : context);
    return { ...parent, traceId: readTraceParent((parent ?? context).traceparent).traceId, isNewTrace };
  }
}
