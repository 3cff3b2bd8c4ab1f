/**
 * Computes trace and span ids. They are derived from recorded data and are never random, so a restarted server continues the
 * same trace, and a span that is sent twice has the same id.
 */

import { hash } from "node:crypto";

import type { Invocation } from "@holdfast/engine";

const TRACE_ID_LENGTH = 32;
const SPAN_ID_LENGTH = 16;
/** The flags that are defined in the header version that this file writes: "sampled" and "random". */
const KNOWN_FLAGS = 3;
const SAMPLED = 1;

/** Identifies a span of an invocation: its start, an attempt by number, or its end. */
export type InvocationSpanKey = "start" | "end" | number;

export type TraceParent = { readonly traceId: string; readonly spanId: string; readonly flags: number };

/**
 * Returns the trace id for an invocation without a trace context. If a workflow's `run` is repeated, it gets the same trace
 * id as the first run.
 */
export function traceIdOf(invocation: string): string {
  return hash("sha256", `trace ${invocation}`, "hex").slice(0, TRACE_ID_LENGTH);
}

export function spanIdOf(
  { id, createdAt }: Pick<Invocation, "id" | "createdAt">,
  what: InvocationSpanKey,
): string {
  return hash("sha256", `span ${what} ${createdAt} ${id}`, "hex").slice(0, SPAN_ID_LENGTH);
}

/** Parses a header that is known to be valid. */
export function readTraceParent(header = ""): TraceParent {
  const [, traceId = "", spanId = "", flags = ""] = header.split("-");
  return { traceId, spanId, flags: Number.parseInt(flags, 16) & KNOWN_FLAGS };
}

function writeTraceParent({ traceId, spanId, flags }: TraceParent): string {
  return `00-${traceId}-${spanId}-0${flags}`;
}

/** Replaces the parent span in a header, within the same trace. */
export function withParentSpan(header: string | undefined, spanId: string): string {
  return writeTraceParent({ ...readTraceParent(header), spanId });
}

export function isSampled({ flags }: TraceParent): boolean {
  return (flags & SAMPLED) !== 0;
}

/** Returns the trace context for the callees of an untraced invocation, as if the invocation had its own trace. */
export function syntheticTraceParent(invocation: string): string {
  const traceId = traceIdOf(invocation);
  return writeTraceParent({ traceId, spanId: traceId.slice(0, SPAN_ID_LENGTH), flags: SAMPLED });
}
