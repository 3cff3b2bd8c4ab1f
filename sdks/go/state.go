package holdfast

import (
	"fmt"
	"hash/maphash"
	"maps"
	"reflect"
	"slices"

	"holdfast/internal/wire"
)

// stateCache holds the state that came with the attempt, and the changes since.
type stateCache struct {
	known      map[string]wire.Result // void for a key that is known to be absent
	isComplete bool                   // keys that are not in known are absent
}

// enterState is enter for an operation on state.
func enterState(ctx Context, operation string, writes bool) (*handlerContext, *stateCache, error) {
	c, err := enter(ctx, operation)
	if err != nil {
		return nil, nil, err
	}
	s := c.session
	switch kind := s.handler.target.Kind; {
	case kind == KindPlain:
		return nil, nil, c.fail(usageErrorf("%s requires a handler of an object or a workflow, because a service has no state", operation))
	case kind == KindShared && writes:
		return nil, nil, c.fail(usageErrorf("%s is not allowed in a shared handler. Call an exclusive handler to change the state", operation))
	}
	if s.state.known == nil {
		s.state = stateCache{make(map[string]wire.Result, len(s.start.State)), !s.start.PartialState}
		for _, entry := range s.start.State {
			s.state.known[entry.Key] = wire.ValueResult(entry.Value)
		}
	}
	return c, &s.state, nil
}

// isEager reports whether a read is recorded with its result. A replay repeats the kind of read that was recorded.
func (s *session) isEager(eager, lazy wire.Type, isKnown bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next := s.peek(); next != nil && (next.Type == eager || next.Type == lazy) {
		return next.Type == eager
	}
	return isKnown || s.start.ServesState
}

// Get returns the value for the invocation's key, or the zero value if there is none.
func (st *State[T]) Get(ctx Context) (T, error) {
	value, _, err := st.Lookup(ctx)
	return value, err
}

// Lookup is like Get, but also reports whether there is a value.
func (st *State[T]) Lookup(ctx Context) (value T, ok bool, err error) {
	c, cache, err := enterState(ctx, "State.Get", false)
	if err != nil {
		return value, false, err
	}
	result, isKnown := cache.known[st.name]
	isKnown = isKnown || cache.isComplete
	op := &operation{}
	if c.session.isEager(wire.TypeGetEagerState, wire.TypeGetLazyState, isKnown) {
		read := &wire.Command{Type: wire.TypeGetEagerState, Key: st.name, Result: result, IsFetched: !isKnown}
		if op.command, err = c.readEagerly(cache, read); err != nil {
			return value, false, err
		}
		op.result.Result = op.command.Result
	} else {
		command := &wire.Command{Type: wire.TypeGetLazyState, Key: st.name}
		op = c.request(command)
		if _, err = c.await(op); err != nil {
			return value, false, err
		}
		// A replayed read returns an old value, and other handlers can change the state of a shared one.
		if op.command == command && c.session.handler.target.Kind != KindShared {
			cache.known[st.name] = op.result.Result
		}
	}
	value, err = decodeResult[T](c, op)
	return value, err == nil && op.result.Kind == wire.ResultValue, err
}

// Set stores the value for the invocation's key. A shared handler cannot change state.
func (st *State[T]) Set(ctx Context, value T) error {
	c, cache, err := enterState(ctx, "State.Set", true)
	if err != nil {
		return err
	}
	data, err := encodeValue(ctx, value)
	if err != nil {
		return c.fail(fmt.Errorf("state %q: %w", st.name, err))
	}
	command := &wire.Command{Type: wire.TypeSetState, Key: st.name, Value: data, ValueType: reflect.TypeOf(value)}
	c.session.encryptCommand(command)
	return cache.write(c, command, wire.ValueResult(command.Value))
}

// Clear removes the value for the invocation's key.
func (st *State[T]) Clear(ctx Context) error {
	c, cache, err := enterState(ctx, "State.Clear", true)
	if err != nil {
		return err
	}
	return cache.write(c, &wire.Command{Type: wire.TypeClearState, Key: st.name}, wire.Result{})
}

// write does not cache a replayed or kept write, because the state that came with the attempt is newer.
func (cache *stateCache) write(c *handlerContext, command *wire.Command, result wire.Result) error {
	issued, err := c.issue(command)
	if issued == command && !command.IsKept {
		cache.known[command.Key] = result
	}
	return err
}

// ClearAllState removes all state of the invocation's key.
func ClearAllState(ctx Context) error {
	c, cache, err := enterState(ctx, "ClearAllState", true)
	if err != nil {
		return err
	}
	command := &wire.Command{Type: wire.TypeClearAllState}
	issued, err := c.issue(command)
	if issued == command {
		clear(cache.known)
		cache.isComplete = true
	}
	return err
}

// StateKeys returns the sorted names of the state that the invocation's key has.
func StateKeys(ctx Context) ([]string, error) {
	c, cache, err := enterState(ctx, "StateKeys", false)
	if err != nil {
		return nil, err
	}
	if !c.session.isEager(wire.TypeGetEagerStateKeys, wire.TypeGetLazyStateKeys, cache.isComplete) {
		op := c.request(&wire.Command{Type: wire.TypeGetLazyStateKeys})
		if _, err := c.await(op); err != nil {
			return nil, err
		}
		return c.session.receiveStateKeys(slices.Sorted(slices.Values(op.result.Keys))), nil
	}
	read := &wire.Command{Type: wire.TypeGetEagerStateKeys, IsFetched: !cache.isComplete}
	if cache.isComplete {
		read.Keys = slices.DeleteFunc(slices.Sorted(maps.Keys(cache.known)), func(key string) bool {
			return cache.known[key].Kind != wire.ResultValue
		})
	}
	issued, err := c.readEagerly(cache, read)
	if err != nil {
		return nil, err
	}
	return c.session.receiveStateKeys(slices.Sorted(slices.Values(issued.Keys))), nil
}

var stateReadSeed = maphash.MakeSeed()

// recordStateRead adds an eager read to stateReads. If its command is lost, the next attempt can read another value.
func (s *session) recordStateRead(read *wire.Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(hash uint64) { s.stateReads = maphash.Comparable(stateReadSeed, [2]uint64{s.stateReads, hash}) }
	add(maphash.Bytes(stateReadSeed, read.Result.Value))
	for _, key := range slices.Sorted(slices.Values(read.Keys)) {
		add(maphash.String(stateReadSeed, key))
	}
}
