// Package handlers marks each expected finding with "want" and its code.
package handlers

import (
	"context"
	secure "crypto/rand"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	clock "time"

	hf "holdfast"
)

type stepContext = context.Context

func step(stepContext) error { _ = clock.Now(); return nil }

type runner struct{ c hf.Context }

func (r *runner) provision(name string) {
	hf.Do(r.c, name, step)
	clock.Sleep(1) // want time
}

func loops(c hf.Context, r *runner, m map[string]int, shared *sync.Map, futures map[string]*hf.Future[int]) {
	for range m { // want map-order
		hf.Do(c, "provision", step)
	}
	for name := range maps.Keys(m) { // want map-order
		r.provision(name)
	}
	provision := func() { hf.Do(c, "provision", step) }
	values := maps.Values(m)
	for range values { // want map-order
		provision()
	}
	shared.Range(func(_, _ any) bool { provision(); return true }) // want map-order
	var pending []hf.Awaitable
	for _, future := range futures { // want map-order
		pending = append(pending, future)
	}
	for range slices.Collect(maps.Keys(m)) { // want map-order
		provision()
	}
	for range slices.Sorted(maps.Keys(m)) {
		provision()
	}
	for name := range m {
		slog.InfoContext(c, name)
	}
	for range m { //holdfast:ignore The map has one entry.
		provision()
	}
}

func collections(_ hf.Context, m map[string]int) ([]string, []string) {
	var sorted, unsorted []string
	for name := range m {
		sorted = append(sorted, name)
		unsorted = append(unsorted, name) // want unsorted-slice
	}
	slices.Sort(sorted)
	keys := slices.Collect(maps.Keys(m)) // want unsorted-slice
	return keys, unsorted
}

func register() any {
	started := clock.Now()
	return func(c hf.Context, done chan int) {
		_ = clock.Since(started) // want time
		_ = started.After(started)
		_ = rand.IntN(2) // want random
		_ = rand.New(rand.NewPCG(1, 2)).IntN(2)
		select { // want select
		case <-done:
		default:
		}
		hf.Do(c, "wait", func(stepContext) error {
			select {
			case <-done:
			case <-clock.After(rand.N(clock.Second)):
			}
			return nil
		})
	}
}

func deferred(c hf.Context, mu *sync.Mutex, state *hf.State[int], logExit func(hf.Context)) {
	defer hf.Do(c, "unlock", step) // want defer
	defer state.Clear(c)           // want defer
	defer func() {                 // want defer
		_ = hf.Cleanup(c, state.Clear)
	}()
	defer mu.Unlock()
	defer logExit(c)
	defer hf.After(c, 1).Get(c)
	defer hf.After(c, 1).Cancel(c) // want defer
	defer slog.Info("done", "error", hf.Do(c, "lock", step))
	defer func() {
		slog.InfoContext(hf.WithValue(c, mu, 1), c.Invocation().ID)
		hf.Defer(c, func(c hf.Context) error { return hf.Do(c, "unlock", step) })
	}()
}

func tokens(c hf.Context) {
	_ = secure.Text() // want warning
	hf.Run(c, "token", func(context.Context) (string, error) { return secure.Text(), nil })
}
