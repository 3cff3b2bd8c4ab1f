/** An OpenTelemetry span, with only the fields that are used here. */

/** The values match OTLP. */
export const SpanKind = { Internal: 1, Server: 2, Client: 3 } as const;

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
