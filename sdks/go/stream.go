package holdfast

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

const (
	maxStreamItemBytes = 1 << 20
	maxStreamBytes     = 256 << 20
	maxNameLength      = 1024 // of a stream's name, and of an event's key and ID
)

// Stream refers to a durable sequence of items, such as a build log, that clients read while handlers write it. A
// stream is neither created nor closed, and several invocations can write to it.
type Stream[T any] struct{ streamConfig }

type streamConfig struct {
	name       string
	scope      wire.Opt[string]
	retention  wire.Opt[time.Duration]
	maxBytes   wire.Opt[int]
	keepFailed wire.Opt[bool]
}

// A StreamOption configures a stream. It applies to the whole stream, until a writer changes it.
type StreamOption func(*streamConfig)

// StreamRetention is how long the stream keeps an item, and must be at least a second. The server's default is a day.
func StreamRetention(d time.Duration) StreamOption {
	return func(c *streamConfig) { c.retention = wire.Some(d) }
}

// StreamMaxBytes is the size, up to 256 MiB, above which the oldest items are removed. The server's default is 32 MiB.
func StreamMaxBytes(n int) StreamOption { return func(c *streamConfig) { c.maxBytes = wire.Some(n) } }

// KeepFailed determines whether the items of a step's failed execution stay readable. By default, they are withdrawn.
func KeepFailed(keep bool) StreamOption {
	return func(c *streamConfig) { c.keepFailed = wire.Some(keep) }
}

// NewStream returns a reference to a stream. An invalid name or option pauses the invocation that writes to it.
func NewStream[T any](name string, options ...StreamOption) *Stream[T] {
	s := &Stream[T]{streamConfig{name: name}}
	for _, option := range options {
		option(&s.streamConfig)
	}
	return s
}

// Name returns the name of the stream.
func (s *Stream[T]) Name() string { return s.name }

// Sub returns a separate stream with the same type and options, whose name is "NAME/key".
func (s *Stream[T]) Sub(key string) *Stream[T] {
	sub := *s
	sub.name += "/" + key
	return &sub
}

// InScope returns the stream of this name in a scope. By default, a stream has the
// scope of the invocation or client that uses it.
func (s *Stream[T]) InScope(scope string) *Stream[T] {
	scoped := *s
	scoped.scope = wire.Some(scope)
	return &scoped
}

// Scope returns the argument of [Stream.InScope], if the reference has one.
func (s *Stream[T]) Scope() (scope string, ok bool) { return s.scope.Value, s.scope.Set }

// Write appends an item of up to 1 MiB. An item that is larger or cannot be encoded pauses the invocation, even if
// the caller ignores the error.
//
// With a handler's [Context], each write is a journal entry that a replay does not repeat.
//
// With a step's context, items bypass the journal, and are sent in batches within 25 ms. Any goroutine of the step may
// write until the step's function returns or its context is done. Write blocks while the server cannot keep up. If the
// execution fails or is interrupted, its items are withdrawn, so a retry duplicates nothing. See also [StreamWriter].
func (s *Stream[T]) Write(ctx context.Context, item T) error {
	if ctx, ok := ctx.(Context); ok {
		c, err := enter(ctx, "Stream.Write")
		if err != nil {
			return err
		}
		target, data, err := s.encode(ctx, c.session.start.Scope, c.session.keyring, item)
		if err != nil {
			return c.fail(err)
		}
		_, err = c.issue(&wire.Command{Type: wire.TypeWriteStream, Stream: target.write(data), ValueType: reflect.TypeOf(item)})
		return err
	}
	e := currentExecution(ctx, "Stream.Write")
	if e == nil {
		return errNoStep
	}
	target, data, err := s.encode(ctx, e.scope, e.keyring, item)
	if err != nil {
		return e.openOutput().fail(err)
	}
	return e.write(target, data)
}

var errNoStep = errors.New("holdfast: cannot write to a stream with this context. Pass the context that the step's function receives")

// A streamTarget is a validated stream with its options.
type streamTarget struct {
	name, scope           string
	retentionMs, maxBytes uint64
	keepFailed            wire.Opt[bool]
}

func (t streamTarget) place() encryption.Place {
	return encryption.Place{Kind: encryption.Stream, Name: t.name, Scope: t.scope}
}

func (t streamTarget) write(items ...[]byte) *wire.StreamWrite {
	return &wire.StreamWrite{
		Key: t.name, Scope: t.scope, Items: items, RetentionMs: t.retentionMs, MaxBytes: t.maxBytes, KeepFailed: t.keepFailed,
	}
}

func (c *streamConfig) target(defaultScope string) (streamTarget, error) {
	scope, err := resolveScope(c.scope, defaultScope)
	switch {
	case c.name == "" || c.name == "." || c.name == ".." || !isStorableName(c.name) || strings.ContainsFunc(c.name, unicode.IsControl):
		err = fmt.Errorf(`the name must have 1 to %d characters of valid UTF-8 and no control characters, and cannot be "." or ".."`, maxNameLength)
	case c.retention.Set && c.retention.Value < time.Second:
		err = errors.New("StreamRetention must be at least a second")
	case c.maxBytes.Set && (c.maxBytes.Value < 1 || c.maxBytes.Value > maxStreamBytes):
		err = fmt.Errorf("StreamMaxBytes must be from 1 to %d", maxStreamBytes)
	}
	if err != nil {
		return streamTarget{}, usageErrorf("stream %.100q: %w", c.name, err)
	}
	return streamTarget{c.name, scope, ceilMs(c.retention.Value), uint64(c.maxBytes.Value), c.keepFailed}, nil
}

func (c *streamConfig) encode(ctx context.Context, defaultScope string, keys *encryption.Keyring, item any) (target streamTarget, data []byte, err error) {
	if target, err = c.target(defaultScope); err != nil {
		return target, nil, err
	}
	data, err = encodeValue(ctx, item)
	if data = keys.Seal(data, target.place()); err == nil && len(data) > maxStreamItemBytes {
		err = usageErrorf("an item has %d bytes, but the limit is %d. Write it in several items", len(data), maxStreamItemBytes)
	}
	if err != nil {
		return target, nil, fmt.Errorf("stream %q: %w", c.name, err)
	}
	return target, data, nil
}

func resolveScope(scope wire.Opt[string], defaultScope string) (string, error) {
	if !scope.Set {
		return defaultScope, nil
	}
	if !scopePattern.MatchString(scope.Value) {
		return "", errors.New(`a scope must have 1 to 36 letters, digits, "_", "." or "-"`)
	}
	return scope.Value, nil
}

// isStorableName counts UTF-16 code units, as the server does.
func isStorableName(name string) bool {
	return utf8.ValidString(name) && (len(name) <= maxNameLength || len(utf16.Encode([]rune(name))) <= maxNameLength)
}
