package value

import (
	"encoding/json"
	"reflect"

	"holdfast/internal/schema"
)

// Codec replaces encoding/json for the types that are assignable to Type.
type Codec struct {
	Type      reflect.Type
	Marshal   func(any) ([]byte, error)
	Unmarshal func([]byte, any) error
	// UnmarshalLenient, if set, is like Unmarshal, but ignores unknown fields.
	UnmarshalLenient func([]byte, any) error
}

// Encode returns the compact JSON of a pointer. Compacting also verifies that the codec wrote JSON.
func (c *Codec) Encode(source any) ([]byte, error) {
	data, err := c.Marshal(source)
	if err != nil {
		return nil, err
	}
	return schema.Marshal(json.RawMessage(data))
}

// Decode reads data into a pointer.
func (c *Codec) Decode(data []byte, target any, isLenient bool) error {
	if isLenient && c.UnmarshalLenient != nil {
		return c.UnmarshalLenient(data, target)
	}
	err := c.Unmarshal(data, target)
	if err != nil && c.UnmarshalLenient != nil && c.UnmarshalLenient(data, reflect.New(reflect.TypeOf(target).Elem()).Interface()) == nil {
		return &schema.Mismatch{Path: []string{}, Message: err.Error(), IsUnknownField: true, QuotesValue: true}
	}
	return err
}

// codecOf returns the codec for whole values of t, or nil. The caller holds codecsMu.
func codecOf(t reflect.Type) *Codec {
	for _, codec := range codecs {
		if t.Kind() == reflect.Pointer && t.AssignableTo(codec.Type) {
			return codec
		}
	}
	return nil
}

// nestedCodecOf returns the codec for pointers to t, or nil. The caller holds codecsMu.
func nestedCodecOf(t reflect.Type) schema.Codec {
	codec := codecOf(reflect.PointerTo(t))
	if codec == nil || t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface || embedsImplementation(t, codec.Type) {
		return nil
	}
	return codec
}

// embedsImplementation reports whether t may implement a codec's interface only through an embedded field. The codec would
// then drop the other fields.
func embedsImplementation(t, codecType reflect.Type) bool {
	if t.Kind() != reflect.Struct || codecType.Kind() != reflect.Interface {
		return false
	}
	for f := range t.Fields() {
		if f.Anonymous && (f.Type.Implements(codecType) || reflect.PointerTo(f.Type).Implements(codecType)) {
			return true
		}
	}
	return false
}
