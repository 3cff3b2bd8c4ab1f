// Creates an OpenTelemetry span for each attempt and each step.
import type { AttemptInfo, Interceptor } from "@holdfast/sdk/v1";
import {
  createContextKey,
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
  TraceFlags,
  type Context,
  type Span,
} from "@opentelemetry/api";
import {
  RandomIdGenerator,
  SamplingDecision,
  type IdGenerator,
  type Sampler,
} from "@opentelemetry/sdk-trace-node";

const TRACE_ID = createContextKey("holdfast trace ID");
const random = new RandomIdGenerator();

/** Gives an attempt without a parent span the trace ID of its invocation. */
export const idGenerator: IdGenerator = {
  generateSpanId: () => random.generateSpanId(),
  generateTraceId: () =>
    (context.active().getValue(TRACE_ID) as string | undefined) ?? random.generateTraceId(),
};

export function tracing(sampler: Sampler): Interceptor {
  const tracer = trace.getTracer("holdfast");
  return {
    async attempt(info, next) {
      const name = `${info.service}/${info.handler}`;
      const parent = parentOf(info, name, sampler);
      const span = context.with(parent.setValue(TRACE_ID, info.traceId), () => tracer.startSpan(name));
      const { status, error } = await context.with(trace.setSpan(parent, span), next);
      span.setAttributes({ "holdfast.invocation.id": info.invocationId, "holdfast.attempt.status": status });
      if (error !== undefined) fail(span, error);
      span.end();
    },
    step: (info, next) =>
      tracer.startActiveSpan(info.name, async (span) => {
        await next().catch((error: Error) => fail(span, error)); // The step still fails.
        span.end();
      }),
  };
}

function parentOf(info: AttemptInfo, name: string, sampler: Sampler): Context {
  const parent = propagation.extract(ROOT_CONTEXT, info);
  const span = trace.getSpanContext(parent);
  if (span === undefined || !info.isNewTrace) return parent;
  // The server samples every trace that it starts, so the application makes its own decision.
  const { decision } = sampler.shouldSample(ROOT_CONTEXT, info.traceId, name, SpanKind.INTERNAL, {}, []);
  const traceFlags = decision === SamplingDecision.RECORD_AND_SAMPLED ? TraceFlags.SAMPLED : TraceFlags.NONE;
  return trace.setSpanContext(parent, { ...span, traceFlags });
}

function fail(span: Span, error: Error): void {
  span.recordException(error);
  span.setStatus({ code: SpanStatusCode.ERROR });
}
