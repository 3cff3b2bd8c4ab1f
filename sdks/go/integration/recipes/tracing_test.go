package recipes

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/hftest"
	"holdfast/ingress"
)

// tracedHandlers make a request, commit a transaction, retry a step, suspend, and start another handler.
func tracedHandlers(t *testing.T, tracer trace.Tracer) []hf.Definition {
	d, client := openPostgres(t), &http.Client{Transport: otelhttp.NewTransport(nil)}
	api := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(api.Close)
	var hasFailed atomic.Bool
	return []hf.Definition{
		Announce.Handle(func(hf.Context, string) (hf.Void, error) { return hf.Void{}, nil }),
		release.Handle(func(ctx hf.Context, app string) (int64, error) {
			check(hf.Do(ctx, "build", func(ctx context.Context) error {
				return must(client.Do(must(http.NewRequestWithContext(ctx, http.MethodGet, api.URL, nil)))).Body.Close()
			}))
			check(hfsql.Do(ctx, d.db, "record", func(ctx context.Context, _ hfsql.Tx) error {
				_, span := tracer.Start(ctx, "query")
				span.End()
				return nil
			}))
			check(hf.Do(ctx, "start", func(context.Context) error {
				if !hasFailed.Swap(true) {
					return errors.New("unavailable")
				}
				return nil
			}))
			check(hf.Sleep(ctx, time.Hour))
			_, err := Announce.Send(ctx, app)
			return 0, err
		}),
	}
}

// recordTrace counts the spans of one invocation by "parent > name", and checks that they form one trace.
func recordTrace(t *testing.T, hasTracedCaller bool) map[string]int {
	exporter := tracetest.NewInMemoryExporter()
	provider := StartTracing(exporter)
	defer provider.Shutdown(t.Context())
	// An attempt's span can end after the server has its result, so each attempt holds a read lock.
	var attempts sync.RWMutex
	outermost := hf.Intercept(hf.Interceptor{Attempt: func(ctx context.Context, _ hf.AttemptInfo, next func(context.Context) hf.AttemptOutcome) error {
		attempts.RLock()
		defer attempts.RUnlock()
		next(ctx)
		return nil
	}})
	tracer := provider.Tracer("holdfast")
	server := hftest.Start(t, append(tracedHandlers(t, tracer), outermost, Tracing(tracer))...)
	if hasTracedCaller {
		ctx, span := tracer.Start(t.Context(), "caller")
		must(ingress.Service(must(NewClient(server.IngressURL)), release).Send(ctx, "shop"))
		span.End()
	} else {
		hftest.SendService(server, release, "shop")
	}
	server.Advance(2 * time.Hour)
	attempts.Lock()
	defer attempts.Unlock()
	check(provider.ForceFlush(t.Context()))

	spans, names, counts := exporter.GetSpans(), map[trace.SpanID]string{{}: "root"}, map[string]int{}
	for _, span := range spans {
		names[span.SpanContext.SpanID()] = span.Name
	}
	for _, span := range spans {
		if span.SpanContext.TraceID() != spans[0].SpanContext.TraceID() {
			t.Errorf("%s is in another trace", span.Name)
		}
		if span.Status.Code == codes.Error {
			span.Name += " (error)"
		}
		counts[names[span.Parent.SpanID()]+" > "+span.Name]++
	}
	return counts
}

func TestTracing(t *testing.T) {
	for name, parent := range map[string]string{"traced caller": "POST", "untraced caller": "root"} {
		t.Run(name, func(t *testing.T) {
			want := map[string]int{
				parent + " > releases/add (error)": 1,
				parent + " > releases/add":         2, // before and after the sleep
				parent + " > releases/announce":    1,
				"releases/add > build":             1,
				"build > GET (error)":              1,
				"releases/add > record":            1,
				"record > query":                   1,
				"releases/add > start (error)":     1,
				"releases/add > start":             1,
			}
			if parent != "root" {
				want["root > caller"], want["caller > POST"] = 1, 1
			}
			if got := recordTrace(t, parent != "root"); !maps.Equal(got, want) {
				t.Errorf("got the spans %v, want %v", got, want)
			}
		})
	}
}

func TestTracingAppliesSampler(t *testing.T) {
	t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_always_off")
	if got := recordTrace(t, false); len(got) > 0 {
		t.Errorf("got the spans %v", got)
	}
}
