// Package value encodes and decodes the values of handlers, steps, state and promises. It writes plain JSON, and also
// reads the tagged values that the TypeScript SDK writes.
package value

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"sync"

	"holdfast/internal/schema"
)

// Void is the absence of a value. It is encoded as zero bytes.
type Void struct{}

// TypeName returns the name of t as users write it.
func TypeName(t reflect.Type) string {
	if t == reflect.TypeFor[Void]() {
		return "hf.Void"
	}
	return t.String()
}

// typeInfo is immutable once it is cached.
type typeInfo struct {
	schema *schema.Schema
	codec  *Codec
	err    error
	// hasInterface is set if a number can be decoded into an interface, which needs the slower json.Decoder.
	hasInterface bool
}

var (
	codecsMu sync.Mutex
	codecs   []*Codec
	types    sync.Map // from reflect.Type to *typeInfo
)

// Register adds a codec. The first codec that matches a type applies.
func Register(codec Codec) {
	codecsMu.Lock()
	defer codecsMu.Unlock()
	codecs = append(codecs, &codec)
	types.Clear()
}

func infoOf(t reflect.Type) *typeInfo {
	if info, ok := types.Load(t); ok {
		return info.(*typeInfo)
	}
	codecsMu.Lock()
	defer codecsMu.Unlock()
	info := &typeInfo{schema: &schema.Schema{}, hasInterface: hasInterface(t, map[reflect.Type]bool{})}
	info.codec = codecOf(t)
	if info.codec == nil && t != reflect.TypeFor[Void]() && t != reflect.TypeFor[Raw]() {
		info.schema, info.err = schema.For(t, nestedCodecOf)
	}
	types.Store(t, info)
	return info
}

func hasInterface(t reflect.Type, visited map[reflect.Type]bool) bool {
	if visited[t] {
		return false
	}
	visited[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return hasInterface(t.Elem(), visited)
	case reflect.Struct:
		for field := range t.Fields() {
			if hasInterface(field.Type, visited) {
				return true
			}
		}
	}
	return t.Kind() == reflect.Interface
}

// Schema describes the JSON form of t. It returns an error if values of t cannot be encoded and decoded again.
func Schema(t reflect.Type) (*schema.Schema, error) {
	info := infoOf(t)
	return info.schema, info.err
}

// Encode returns the JSON of v, or no bytes for Void. It warns of dropped fields through the default logger.
func Encode(v any) ([]byte, error) { return EncodeReporting(v, WarnOfDroppedField) }

// EncodeReporting is like [Encode], but passes the name of each dropped field to onDrop.
func EncodeReporting(v any, onDrop func(field string)) ([]byte, error) {
	switch v := v.(type) {
	case Raw:
		return encodeRaw(v), nil
	case Void:
		return []byte{}, nil
	case nil:
		return []byte("null"), nil
	}
	if data := encodeScalar(v); data != nil {
		return data, nil
	}
	rv := reflect.ValueOf(v)
	info := infoOf(rv.Type())
	var data []byte
	err := info.err
	switch {
	case err != nil:
	case info.codec == nil:
		data, err = info.schema.Encode(rv)
	case rv.IsNil():
		data = []byte("null")
	default:
		data, err = info.codec.Encode(v)
	}
	if err == nil {
		data, err = escapeTags(data)
	}
	if err != nil {
		return nil, err
	}
	for _, field := range info.schema.DroppedFields(rv) {
		onDrop(field)
	}
	return markIntegers(data, rv), nil
}

// Same reports whether two versions of t have encoded the same value. If t is nil, only the order of fields may differ.
// a is the recorded value.
func Same(t reflect.Type, a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	if t == nil {
		t = reflect.TypeFor[any]()
	}
	info := infoOf(t)
	return info.err == nil && info.schema.Same(a, b)
}

// Mode selects what decoding checks besides the types of the fields.
type Mode int

const (
	// Lenient ignores unknown fields. Missing fields give zero values.
	Lenient Mode = iota
	// Recorded is for a value that another version of the type may have written or accepted. It is like Lenient,
	// but rejects a value of which decoding would drop a part.
	Recorded
	// Validated is like Recorded, but also validates the known fields against the schema of the type.
	Validated
	// Strict also rejects unknown fields that are zero. A value that it accepts passes Recorded on replay.
	Strict
)

// IsInvalid reports whether an error of decoding in this mode is the sender's fault. Otherwise, the value must wait for
// code that can read it.
func (mode Mode) IsInvalid(err error) bool {
	return mode == Strict || mode == Validated && !IsUnknownField(err)
}

// IsUnknownField reports whether decoding failed because the type lacks a field.
func IsUnknownField(err error) bool {
	var mismatch *schema.Mismatch
	return errors.As(err, &mismatch) && mismatch.IsUnknownField
}

// Redact replaces an error of decoding a value as t with one that contains no part of the value.
func Redact(t reflect.Type, err error) error {
	info := infoOf(t)
	if info.err != nil {
		return info.err
	}
	mismatch := &schema.Mismatch{}
	errors.As(err, &mismatch)
	return info.schema.Redact(mismatch)
}

// DescribeWithoutValue describes an error of decoding a value as t. It keeps the names of fields, but no other part of the value.
func DescribeWithoutValue(t reflect.Type, err error) string {
	info := infoOf(t)
	if info.err != nil || err == errValueRequired {
		return err.Error()
	}
	return info.schema.DescribeWithoutValue(err)
}

// FindLoss returns the first part of data that the mode [Lenient] has dropped. That mode must have accepted data for t.
// Types that hold no data or have a codec are not examined.
func FindLoss(t reflect.Type, data []byte) *schema.Mismatch {
	s := infoOf(t).schema
	if t.Size() == 0 || len(data) == 0 || s.AllowsAnything() {
		return nil
	}
	data, _ = removeTags(data)
	return s.FindLoss(data)
}

// Decode reads a value in the mode [Lenient].
func Decode[T any](data []byte) (T, error) { return DecodeAs[T](data, Lenient) }

// DecodeStrict reads a value in the mode [Strict].
func DecodeStrict[T any](data []byte) (T, error) { return DecodeAs[T](data, Strict) }

var errValueRequired = errors.New("a value is required; to accept none, use a pointer type or hf.Void")

// IsOptional reports whether empty data decodes as the zero value of t. That value cannot be mistaken for a real one if
// it is nil, or if t holds no data. UnmarshalJSON methods are not consulted, because by convention they ignore null.
func IsOptional(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return true
	}
	return t.Size() == 0
}

// DecodeAs reads a value. In every mode, null needs a type that can represent it, and empty data an optional type.
func DecodeAs[T any](data []byte, mode Mode) (T, error) {
	if result, ok := decodeScalar[T](data); ok {
		return result, nil
	}
	var zero, result T
	t := reflect.TypeFor[T]()
	if t == reflect.TypeFor[Void]() {
		return zero, nil
	}
	if t == reflect.TypeFor[Raw]() {
		raw, err := decodeRaw(data)
		return any(raw).(T), err
	}
	info := infoOf(t)
	if info.err != nil {
		return zero, info.err
	}
	data, err := removeTags(data)
	if err == nil && len(data) == 0 && !IsOptional(t) {
		err = errValueRequired
	}
	if err != nil || len(data) == 0 {
		return zero, err
	}
	if (mode == Strict || mode == Validated) && !info.schema.AllowsAnything() {
		var tree any
		if err := schema.Unmarshal(data, &tree); err != nil {
			return zero, err
		}
		validate := info.schema.Validate
		if mode == Validated {
			validate = info.schema.ValidateKnownFields
		}
		if mismatch := validate(tree); mismatch != nil {
			return zero, mismatch
		}
	}
	switch {
	case info.schema.Converts():
		err = info.schema.Decode(data, &result, mode == Lenient)
	case info.codec == nil && info.hasInterface:
		err = schema.Unmarshal(data, &result)
	case info.codec == nil:
		err = json.Unmarshal(data, &result)
	case string(bytes.TrimSpace(data)) != "null":
		result = reflect.New(t.Elem()).Interface().(T)
		err = info.codec.Decode(data, result, mode == Lenient)
	}
	if _, isMismatch := err.(*json.UnmarshalTypeError); isMismatch && info.codec == nil && json.Valid(data) {
		result = zero
		err = schema.Unmarshal(info.schema.NormalizeIntegers(data), &result)
	}
	if err != nil {
		return zero, err
	}
	var mismatch *schema.Mismatch
	if mode == Lenient {
		mismatch = info.schema.FindInvalidNull(data)
	} else {
		mismatch = info.schema.FindLoss(data)
	}
	if mismatch != nil {
		return zero, mismatch
	}
	return result, nil
}
