package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

var testLog = NewStream[string]("log")

func writingStep(fn func(context.Context, io.Writer) error) func(Context) (string, error) {
	return func(ctx Context) (string, error) {
		return "done", Do(ctx, "build", func(ctx context.Context) error { return fn(ctx, StreamWriter(ctx, testLog)) })
	}
}

// streamedText returns the text that the attempt sends before the step's result.
func (e *fakeEngine) streamedText() string {
	e.t.Helper()
	var text strings.Builder
	for {
		switch m := e.next().(type) {
		case *wire.StepOutput:
			for _, item := range m.Items {
				var piece string
				if err := json.Unmarshal(item, &piece); err != nil || len(item) > maxStreamItemBytes {
					e.t.Fatalf("an item of %d bytes: %v", len(item), err)
				}
				text.WriteString(piece)
			}
		case *wire.ProposeRunCompletion:
			return text.String()
		case *wire.Error:
			e.t.Fatal(m.Message)
		}
	}
}

func TestStreamWriterDoesNotDependOnWriteBoundaries(t *testing.T) {
	short := "aé€😀\xff\xe2\x82z\x00\xed\xa0\x80\uFFFD\xf0\x9f\x98"
	for text, sizes := range map[string][]int{short: {1, 2, 3, 4, 5}, strings.Repeat("€\x01", 200_000): {1 << 30, 30_001}} {
		for _, size := range sizes {
			e := newFakeEngine(t, writingStep(func(_ context.Context, w io.Writer) error {
				for piece := range slices.Chunk([]byte(text), size) {
					if n, err := w.Write(piece); n != len(piece) || err != nil {
						return fmt.Errorf("wrote %d bytes: %w", n, err)
					}
				}
				return nil
			})).open()
			if got, want := e.streamedText(), string([]rune(text)); got != want {
				t.Errorf("writes of %d bytes: got %.60q, want %.60q", size, got, want)
			}
		}
	}
}

func TestConcurrentWritesStayWhole(t *testing.T) {
	const size = 3 * maxTextBytes
	text := newFakeEngine(t, writingStep(func(_ context.Context, w io.Writer) error {
		var writers sync.WaitGroup
		for _, letter := range "abcdefgh" {
			writers.Go(func() {
				io.WriteString(w, strings.Repeat(string(letter), size))
			})
		}
		writers.Wait()
		return nil
	})).open().streamedText()
	for piece := range slices.Chunk([]byte(text), size) {
		if len(text) != 8*size || strings.Count(string(piece), string(piece[0])) != size {
			t.Fatalf("the %d bytes are incomplete or mixed", len(text))
		}
	}
}

func TestWriteAfterTheStepFails(t *testing.T) {
	writers := make(chan io.Writer, 1)
	e := newFakeEngine(t, writingStep(func(_ context.Context, w io.Writer) error { writers <- w; return nil })).open()
	e.expectOutput("done")
	if _, err := io.WriteString(<-writers, "late"); err == nil {
		t.Error("a late write succeeded")
	}
	if err := testLog.Write(t.Context(), "x"); err == nil {
		t.Error("a write outside a handler succeeded")
	}
}

func TestIgnoredInvalidWritePauses(t *testing.T) {
	for want, write := range map[string]func(context.Context){
		"the limit is":      func(ctx context.Context) { testLog.Write(ctx, strings.Repeat("x", maxStreamItemBytes)) },
		"the name must":     func(ctx context.Context) { testLog.Sub("\n").Write(ctx, "x") },
		"a scope must":      func(ctx context.Context) { testLog.InScope("a b").Write(ctx, "x") },
		"at least a second": func(ctx context.Context) { NewStream[int]("s", StreamRetention(0)).Write(ctx, 1) },
	} {
		inHandler := func(ctx Context) (string, error) { write(ctx); return "done", nil }
		for _, handler := range []func(Context) (string, error){inHandler, writingStep(func(ctx context.Context, _ io.Writer) error { write(ctx); return nil })} {
			if got := newFakeEngine(t, handler).open().attemptError(); got.Behavior != wire.BehaviorPause || !strings.Contains(got.Message, want) {
				t.Errorf("want a pause with %q, got %+v", want, got)
			}
		}
	}
}

func TestOutputOfAnExecutionThatOutlivesItsAttempt(t *testing.T) {
	for size, wantExecutions := range map[int]int32{100: 1, maxKeptBytes + 2*batchBytes: 2} {
		var executions atomic.Int32
		written, resume := make(chan struct{}, 2), make(chan struct{})
		e := newFakeEngine(t, writingStep(func(ctx context.Context, w io.Writer) error {
			executions.Add(1)
			io.WriteString(w, strings.Repeat("x", size))
			written <- struct{}{}
			<-resume
			_, err := io.WriteString(w, "end")
			return err
		})).open()
		e.until(wire.TypeRun)
		receiveFrom(t, written)
		e.session.Abort(&transport.AbortError{Code: transport.AbortServerShutdown})
		close(resume)
		if got := e.open().streamedText(); got != strings.Repeat("x", size)+"end" || executions.Load() != wantExecutions {
			t.Errorf("%d bytes: the next attempt sent %d, after %d executions", size, len(got), executions.Load())
		}
	}
}

// stalledOutbox has no credit, and reports each time that a writer learns that.
type stalledOutbox struct {
	outbox
	asked chan struct{}
}

func (o stalledOutbox) Writable() <-chan struct{} {
	o.asked <- struct{}{}
	return make(chan struct{})
}

func TestWriterWaitsForTheServerUntilItIsAborted(t *testing.T) {
	result := make(chan error, 1)
	e := newFakeEngine(t, writingStep(func(_ context.Context, w io.Writer) error {
		_, err := w.Write(make([]byte, 100*batchBytes))
		result <- err
		return err
	}))
	out := stalledOutbox{make(outbox, 1000), make(chan struct{}, 1000)}
	s := e.runner.Open(&e.start, e.journal, out)
	receiveFrom(t, out.asked)
	cause := &transport.AbortError{Code: transport.AbortKilled}
	s.Abort(cause)
	if err := receiveFrom(t, result); !errors.Is(err, cause) || len(out.outbox) != 2 {
		t.Errorf("the write returned %v after %d messages, want the abort after Run and one batch", err, len(out.outbox))
	}
}
