package holdfast

import (
	"context"
	"fmt"
	"reflect"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
)

// Void is the input or result type of a handler, step, promise or signal that has no value. It is encoded as an empty
// body, which TypeScript reads as undefined. Decoding into Void ignores the data.
type Void = value.Void

// RegisterCodec replaces encoding/json for the pointer types that are assignable to T. marshal must produce JSON.
// unmarshal receives a pointer to a new zero value. It must reject unknown fields, or stored data is lost when a field is
// renamed or a release is rolled back. For Protocol Buffers:
//
//	func init() {
//		hf.RegisterCodec(protojson.Marshal, protojson.Unmarshal, hf.LenientUnmarshal(protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal))
//	}
//
// A whole value of such a pointer type is stored as the codec's JSON. It has no schema, so only unmarshal validates it.
// In a struct, slice or map, at any depth, a value keeps the form of encoding/json if that form preserves it. Otherwise,
// such as when a oneof is set, it is stored as ["$codec", JSON]. A codec does not apply inside an interface, to an
// embedded field, or inside a type with its own JSON methods.
//
// Register codecs during initialization, in handlers and in their callers. The first codec that matches a type applies.
// RegisterCodec panics if T is neither an interface nor a pointer.
func RegisterCodec[T any](marshal func(T) ([]byte, error), unmarshal func([]byte, T) error, options ...CodecOption[T]) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Interface && t.Kind() != reflect.Pointer {
		panic(fmt.Sprintf("holdfast: RegisterCodec needs an interface or a pointer type, but got %s", t))
	}
	codec := value.Codec{
		Type:      t,
		Marshal:   func(v any) ([]byte, error) { return marshal(v.(T)) },
		Unmarshal: func(data []byte, v any) error { return unmarshal(data, v.(T)) },
	}
	for _, option := range options {
		option(&codec)
	}
	value.Register(codec)
}

// A CodecOption configures [RegisterCodec].
type CodecOption[T any] func(*value.Codec)

// LenientUnmarshal gives a codec a second function, which ignores unknown fields. It reads the results of calls, signals
// and other values that can be read in part. If only this function accepts an event or a handler's call, the invocation
// pauses instead of failing.
func LenientUnmarshal[T any](unmarshal func([]byte, T) error) CodecOption[T] {
	return func(codec *value.Codec) {
		codec.UnmarshalLenient = func(data []byte, v any) error { return unmarshal(data, v.(T)) }
	}
}

// encodeValue returns an error that pauses the invocation, because only other code can store the value.
func encodeValue(ctx context.Context, v any) ([]byte, error) {
	if data, ok := v.(encodedValue); ok {
		return data, nil
	}
	data, err := value.EncodeReporting(v, func(field string) { warnOfDroppedField(ctx, field) })
	if err != nil {
		return nil, usageErrorf("cannot store a value of type %T: %w", v, err)
	}
	return data, nil
}

// warnOfDroppedField logs once for each field, through the endpoint's logger if ctx belongs to an invocation.
func warnOfDroppedField(ctx context.Context, field string) {
	s, ok := ctx.Value(sessionKey{}).(*session)
	if !ok {
		value.WarnOfDroppedField(field)
	} else if s.check == nil {
		if _, isLogged := s.runner.droppedFields.LoadOrStore(field, true); !isLogged {
			s.warn(value.DescribeDroppedField(field))
		}
	}
}

// decodeValue reads a recorded value. Its error pauses the invocation, which can resume on code with a matching type.
func decodeValue[T any](keys *encryption.Keyring, data []byte, mode value.Mode) (T, error) {
	result, err := value.DecodeAs[T](data, mode)
	if err != nil {
		t := reflect.TypeFor[T]()
		err = fmt.Errorf("cannot decode the recorded value as %s: %w", t, explainDecoding(keys, t, err, data))
		return result, &pauseError{err: err, incompatible: true}
	}
	return result, nil
}

// checkType returns an error that pauses the invocation if values of T would not survive the journal.
func checkType[T any]() error {
	t := reflect.TypeFor[T]()
	if _, err := value.Schema(t); err != nil {
		return usageErrorf("cannot store values of type %s: %w", t, err)
	}
	return nil
}
