/**
 * Finds the W3C trace context of an invocation. It comes from the request that started the invocation, or otherwise from the
 * invocation's caller. Nothing extra is recorded: the request's context is in the input's headers, and a callee's row
 * identifies its caller.
 */

import type { Invocation, JournalEntry } from "@holdfast/engine";
import { decodeMessage, MessageType } from "@holdfast/protocol";

export type TraceHeaders = { readonly traceparent?: string; readonly tracestate?: string };

/** The maximum length of a caller chain to follow, because a handler can send to itself indefinitely. */
const CALLERS_MAX = 32;
/**
 * The maximum number of invocations whose trace context is cached, including invocations that have none. The cache helps
 * because a caller can have many callees, and reading the caller's input can require a disk access.
 */
const REMEMBERED_MAX = 10_000;

const NONE: TraceHeaders = {};
/** Matches a `traceparent` header. In version 00, it ends after the flags. Later versions may have more fields. */
const TRACE_PARENT =
  /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(?:-[!-~]{0,400})?$/;
const FIRST_VERSION = "00-";
const FIRST_VERSION_LENGTH = 55;
/** Matches any valid header value. Only tracing tools interpret its contents. */
const TRACE_STATE = /^[ -~]{1,4096}$/;

type Caller = Pick<Readonly<Invocation>, "id" | "source">;
/** The subset of the tables that this module needs. */
type Callers<Row extends Caller> = {
  readonly invocations: { get(id: string): Row | undefined };
  journal(row: Row, count: number): readonly JournalEntry[];
};

export class TraceContexts<Row extends Caller = Readonly<Invocation>> {
  readonly #tables: Callers<Row>;
  readonly #untraced: (root: string) => TraceHeaders;
  /** The cached contexts by invocation ID, least recently used first. */
  readonly #remembered = new Map<string, TraceHeaders>();

  /**
   * `untraced` creates a context for an invocation that has none. It receives the id of the invocation's earliest known
   * caller. By default, no context is created.
   */
  constructor(tables: Callers<Row>, untraced: (root: string) => TraceHeaders = () => NONE) {
    this.#tables = tables;
    this.#untraced = untraced;
  }

  /** Returns the cached result of `of`, without reading a journal. */
  recall(id: string): TraceHeaders | undefined {
    return this.#remembered.get(id);
  }

  /** Returns an invocation's trace context. `input` is the first entry of its journal. */
  of(row: Row, input: JournalEntry | undefined): TraceHeaders {
    const own = readTraceHeaders(input);
    const found = own === NONE ? this.#ofCallers(row) : own;
    this.#remember(row.id, found);
    return found;
  }

  /** Looks up the callers' context, and caches it for every caller in the chain so that their other callees can reuse it. */
  #ofCallers(row: Row): TraceHeaders {
    const passed: string[] = [];
    const found = this.#searchCallers(row, passed);
    for (const id of passed) this.#remember(id, found);
    return found;
  }

  #searchCallers({ id: called, source: first }: Row, passed: string[]): TraceHeaders {
    let root = called;
    let source = first;
    while (passed.length < CALLERS_MAX && source.kind === "invocation") {
      const { id } = source;
      root = id;
      const known = this.#remembered.get(id);
      if (known !== undefined) {
        passed.push(id);
        return known;
      }
      const caller = this.#tables.invocations.get(id);
      if (caller === undefined) break; // The caller is no longer stored.
      passed.push(id);
      const own = readTraceHeaders(this.#tables.journal(caller, 1)[0]);
      if (own !== NONE) return own;
      ({ source } = caller);
    }
    return this.#untraced(root);
  }

  #remember(id: string, found: TraceHeaders): void {
    this.#remembered.delete(id);
    this.#remembered.set(id, found);
    if (this.#remembered.size <= REMEMBERED_MAX) return;
    const [oldest = id] = this.#remembered.keys();
    this.#remembered.delete(oldest);
  }
}

/** Returns the trace context in an input's headers, if it is valid. */
export function readTraceHeaders(entry: JournalEntry | undefined): TraceHeaders {
  if (entry?.type !== MessageType.Input) return NONE;
  const input = decodeMessage(entry.type, entry.body);
  if (input.type !== MessageType.Input) return NONE;
  // Handlers can use any case for header names.
  const valueOf = (requested: string): string | undefined =>
    input.headers.find(([name]) => name.toLowerCase() === requested)?.[1];
  const traceparent = valueOf("traceparent");
  if (traceparent === undefined || !isTraceParent(traceparent)) return NONE;
  const tracestate = valueOf("tracestate");
  const isSendable = tracestate !== undefined && TRACE_STATE.test(tracestate);
  return { traceparent, ...(isSendable ? { tracestate } : {}) };
}

function isTraceParent(value: string): boolean {
  const isTooLong = value.startsWith(FIRST_VERSION) && value.length > FIRST_VERSION_LENGTH;
  return TRACE_PARENT.test(value) && !isTooLong;
}
