package holdfast

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

const maxEventBytes = 1 << 20

var eventNamePattern = regexp.MustCompile(`^[A-Za-z][\w./:-]{0,199}$`)

// Event refers to an event with a payload of type T. An event starts every handler that subscribes to it with [On],
// and wakes every invocation that waits for it, exactly once.
type Event[T any] struct {
	name  string
	scope wire.Opt[string]
	key   func(T) string
}

// AnyEvent is an [Event] with any type of payload.
type AnyEvent interface {
	Name() string
	Scope() (scope string, ok bool)
	payloadType() reflect.Type
	decodePayload(data []byte, mode value.Mode) (reflect.Value, error)
	emitCommand(defaultScope string, payload any, options []EmitOption) (*wire.Command, error)
}

// NewEvent returns a reference to an event. key derives the event's key from its payload, and is nil for an event
// without one. The key selects the waits, the object and the workflow that receive the event.
func NewEvent[T any](name string, key func(T) string) *Event[T] {
	return &Event[T]{name: name, key: key}
}

// Name returns the name of the event.
func (e *Event[T]) Name() string { return e.name }

// Key returns the key of an event with this payload, or "" if the event has no key.
func (e *Event[T]) Key(payload T) string {
	if e.key == nil {
		return ""
	}
	return e.key(payload)
}

// InScope returns a reference that emits and awaits the event in a scope. By default, an event has the scope of the
// invocation or client that uses it.
func (e *Event[T]) InScope(scope string) *Event[T] {
	scoped := *e
	scoped.scope = wire.Some(scope)
	return &scoped
}

// Scope returns the argument of [Event.InScope], if the reference has one.
func (e *Event[T]) Scope() (scope string, ok bool) { return e.scope.Value, e.scope.Set }

func (e *Event[T]) payloadType() reflect.Type { return reflect.TypeFor[T]() }

func (e *Event[T]) decodePayload(data []byte, mode value.Mode) (reflect.Value, error) {
	payload, err := value.DecodeAs[T](data, mode)
	return reflect.ValueOf(&payload).Elem(), err
}

func checkEventName(name string) error {
	if !eventNamePattern.MatchString(name) {
		return fmt.Errorf(`%.200q is not a valid event name; start with a letter, and use up to 200 letters, digits or "_-.:/"`, name)
	}
	return nil
}

// query returns the validated address of the events with a key.
func (e *Event[T]) query(defaultScope, key string) (wire.EventQuery, error) {
	scope, err := resolveScope(e.scope, defaultScope)
	if !isStorableName(key) {
		err = fmt.Errorf("the key must have at most %d characters of valid UTF-8", maxNameLength)
	}
	return wire.EventQuery{Name: e.name, Key: key, Scope: scope}, errors.Join(checkEventName(e.name), err)
}

// An EmitOption configures [Event.Emit].
type EmitOption func(*emitConfig)

type emitConfig struct{ id, key wire.Opt[string] }

// EventID identifies an event. Of several events with the same name, scope and ID, only the first is delivered.
func EventID(id string) EmitOption { return func(c *emitConfig) { c.id = wire.Some(id) } }

// EventKey replaces the key that the reference derives from the payload.
func EventKey(key string) EmitOption { return func(c *emitConfig) { c.key = wire.Some(key) } }

// Emit sends the event, with a payload of up to 1 MiB. A replay does not repeat it, even without an [EventID].
func (e *Event[T]) Emit(ctx Context, payload T, options ...EmitOption) error {
	c, err := enter(ctx, "Event.Emit")
	if err != nil {
		return err
	}
	command, err := e.emitCommand(c.session.start.Scope, payload, options)
	if err == nil {
		command.Value, err = encodeValue(ctx, payload)
		command.ValueType = reflect.TypeOf(payload)
		c.session.encryptCommand(command)
	}
	if len(command.Value) > maxEventBytes {
		err = fmt.Errorf("the payload has %d bytes, but the limit is %d. Store large data elsewhere, and send its address", len(command.Value), maxEventBytes)
	}
	if err != nil {
		return c.fail(usageErrorf("emitting %.200q: %w", e.name, err))
	}
	_, err = c.issue(command)
	return err
}

// emitCommand validates the address and the ID of an event. It returns a command without a value, even with an error.
func (e *Event[T]) emitCommand(defaultScope string, payload any, options []EmitOption) (*wire.Command, error) {
	var config emitConfig
	for _, option := range options {
		option(&config)
	}
	if !config.key.Set {
		typed, _ := payload.(T) // A nil interface gives the zero value.
		config.key.Value = e.Key(typed)
	}
	query, err := e.query(defaultScope, config.key.Value)
	if id := config.id; id.Set && (id.Value == "" || !isStorableName(id.Value)) {
		err = fmt.Errorf("the ID must have 1 to %d characters of valid UTF-8", maxNameLength)
	}
	return &wire.Command{Type: wire.TypeEmitEvent, Event: &query, ID: config.id.Value}, err
}
