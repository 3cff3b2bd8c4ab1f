package recipes

import (
	"context"
	"crypto/rand"
	"net/http"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	hf "holdfast"
	"holdfast/ingress"
)

func Tracing(tracer trace.Tracer) hf.Definition {
	return hf.Intercept(hf.Interceptor{
		Attempt: func(ctx context.Context, info hf.AttemptInfo, next func(context.Context) hf.AttemptOutcome) error {
			parent := context.WithValue(ctx, traceIDKey{}, info.TraceID)
			if !info.IsNewTrace { // Otherwise, the span is a root, and your sampler decides.
				headers := propagation.MapCarrier{"traceparent": info.Traceparent, "tracestate": info.Tracestate}
				parent = propagation.TraceContext{}.Extract(parent, headers)
			}
			_, span := tracer.Start(parent, info.Service+"/"+info.Handler)
			outcome := next(trace.ContextWithSpan(ctx, span))
			span.SetAttributes(attribute.String("holdfast.invocation.id", info.InvocationID),
				attribute.String("holdfast.attempt.status", string(outcome.Status)))
			endSpan(span, outcome.Err)
			return nil
		},
		Step: func(ctx context.Context, info hf.StepInfo, next func(context.Context) error) error {
			ctx, span := tracer.Start(ctx, info.Name)
			err := next(ctx)
			endSpan(span, err)
			return err
		},
	})
}

func endSpan(span trace.Span, err error) {
	if err != nil {
		span.RecordError(err)
		span.SetStatus(codes.Error, err.Error())
	}
	span.End()
}

type traceIDKey struct{}

// idGenerator gives an attempt without a parent span the trace ID of its invocation.
type idGenerator struct{}

func (g idGenerator) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	text, _ := ctx.Value(traceIDKey{}).(string)
	id, err := trace.TraceIDFromHex(text)
	if err != nil {
		rand.Read(id[:])
	}
	return id, g.NewSpanID(ctx, id)
}

func (idGenerator) NewSpanID(context.Context, trace.TraceID) (id trace.SpanID) {
	rand.Read(id[:])
	return id
}

func StartTracing(exporter sdktrace.SpanExporter) *sdktrace.TracerProvider {
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithIDGenerator(idGenerator{}))
	otel.SetTracerProvider(provider)
	otel.SetTextMapPropagator(propagation.TraceContext{})
	return provider
}

// NewClient sends the trace context of each call to the server.
func NewClient(url string) (*ingress.Client, error) {
	return ingress.New(url, ingress.HTTPClient(&http.Client{Transport: otelhttp.NewTransport(nil)}))
}
