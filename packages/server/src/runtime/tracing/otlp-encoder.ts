/**
 * Encodes spans as an OTLP 1.x `ExportTraceServiceRequest`, which is the request body over HTTP and the message over gRPC.
 * The field numbers come from the published protobuf definitions.
 */

import { ProtobufWriter } from "@holdfast/protocol";

/** The values match OTLP. */
export const SpanKind = { Internal: 1, Server: 2, Client: 3 } as const;

/** An OpenTelemetry span, with only the fields that are used here. */
export type Span = {
  /** The trace id has 32 hexadecimal digits, and span ids have 16. */
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  /** The caller's `tracestate`, unchanged. */
  readonly traceState: string | undefined;
  readonly name: string;
  readonly kind: (typeof SpanKind)[keyof typeof SpanKind];
  /** The start time in epoch milliseconds, with microsecond precision. */
  readonly start: number;
  readonly end: number;
  readonly attributes: ReadonlyArray<readonly [name: string, value: string | number]>;
  /** The error message, or undefined if the span did not fail. */
  readonly failure: string | undefined;
};

/** The service name and version that the spans report. */
export type OtlpServiceInfo = { readonly name: string; readonly version: string };

const STATUS_ERROR = 2;
const SCOPE = "holdfast";
const MICROSECONDS = 1_000;
const NANOSECONDS_OF_ONE = 1_000n;

const writer = new ProtobufWriter();

export function encodeSpans(service: OtlpServiceInfo, spans: readonly Span[]): Uint8Array {
  const resourceSpans = writer.begin(1);
  const resource = writer.begin(1);
  attribute(1, "service.name", service.name);
  attribute(1, "service.version", service.version);
  writer.end(resource);
  const scopeSpans = writer.begin(2);
  const scope = writer.begin(1);
  writer.string(1, SCOPE);
  writer.string(2, service.version);
  writer.end(scope);
  for (const span of spans) encodeSpan(span);
  writer.end(scopeSpans);
  writer.end(resourceSpans);
  return writer.finish();
}

function encodeSpan(span: Span): void {
  const mark = writer.begin(2);
  writer.bytes(1, Buffer.from(span.traceId, "hex"));
  writer.bytes(2, Buffer.from(span.spanId, "hex"));
  writer.string(3, span.traceState ?? "");
  if (span.parentId !== undefined) writer.bytes(4, Buffer.from(span.parentId, "hex"));
  writer.string(5, span.name);
  writer.uint32(6, span.kind);
  writer.fixed64(7, nanoseconds(span.start));
  writer.fixed64(8, nanoseconds(span.end));
  for (const [name, value] of span.attributes) attribute(9, name, value);
  if (span.failure !== undefined) {
    const status = writer.begin(15);
    writer.string(2, span.failure);
    writer.uint32(3, STATUS_ERROR);
    writer.end(status);
  }
  writer.end(mark);
}

/** Writes one attribute. A numeric value must be a non-negative integer. */
function attribute(field: number, name: string, value: string | number): void {
  const pair = writer.begin(field);
  writer.string(1, name);
  const any = writer.begin(2);
  // Write the value even if it is empty. Otherwise the attribute would have no value.
  if (typeof value === "string") writer.presentString(1, value);
  else writer.presentUint64(3, value);
  writer.end(any);
  writer.end(pair);
}

function nanoseconds(ms: number): bigint {
  return BigInt(Math.round(ms * MICROSECONDS)) * NANOSECONDS_OF_ONE;
}
