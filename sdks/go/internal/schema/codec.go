package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// A nested value whose type has a codec has two forms. The plain form is that of encoding/json, and is written whenever
// it preserves the value. Otherwise, the codec's JSON is wrapped as ["$codec", JSON]. The form depends on the value and
// not on its type, so stored data stays readable when the type gains a field that only the codec can write.
// The wrapper is an array so that a reader without the codec fails. It would decode an unknown object as a zero struct.
const codecTag = "$codec"

// A Codec converts between a pointer and JSON.
type Codec interface {
	Encode(source any) ([]byte, error)
	Decode(data []byte, target any, isLenient bool) error
}

// encodeWithCodec chooses the form of the value that pointer refers to.
func (s *Schema) encodeWithCodec(pointer any) ([]byte, error) {
	encoded, err := recovering(s.codec.Encode, pointer)
	if plain, err := recovering(Marshal, pointer); err == nil && s.preserves(plain, pointer, encoded) {
		return plain, nil
	}
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, `[%q,%s]`, codecTag, encoded), nil
}

// preserves reports whether the plain form decodes to the original, for which the codec wrote encoded. The codec defines
// equality, because unexported fields can be caches. DeepEqual covers a codec whose output varies.
func (s *Schema) preserves(plain []byte, original any, encoded []byte) bool {
	defer func() { _ = recover() }() // The type's own methods may not support this value.
	if string(plain) == "null" {
		return reflect.ValueOf(original).Elem().IsZero()
	}
	decoded := reflect.New(s.codecType).Interface()
	if s.unwrap(plain) != nil || s.Decode(plain, decoded, true) != nil {
		return false
	}
	// A codec can reject invalid UTF-8, which encoding/json replaces, as it does in every other value. It escapes
	// the replacement only with GOEXPERIMENT=nojsonv2.
	if encoded == nil && (bytes.Contains(plain, []byte("\ufffd")) || bytes.Contains(plain, []byte(`\ufffd`))) {
		return true
	}
	// If the codec rejects both values, the plain form is the only one.
	again, _ := recovering(s.codec.Encode, decoded)
	return bytes.Equal(encoded, again) && (encoded != nil || !s.isOpaque) || reflect.DeepEqual(original, decoded)
}

func recovering(encode func(any) ([]byte, error), v any) (data []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("encoding %T panicked: %v", v, cause)
		}
	}()
	return encode(v)
}

// unwrap returns the codec's JSON if the valid JSON at the start of data has the wrapped form, and otherwise nil.
func (s *Schema) unwrap(data []byte) []byte {
	if s.codec == nil || data[0] != '[' {
		return nil
	}
	if data = skipSeparators(data[1:]); data[0] != '"' {
		return nil
	}
	if tag, data := readName(data); string(tag) == codecTag && data[0] != ']' {
		if content, rest := cutValue(data); rest[0] == ']' {
			return content
		}
	}
	return nil
}

// isWrapped is the counterpart of [Schema.unwrap] for a parsed value.
func (s *Schema) isWrapped(value any) bool {
	pair, _ := value.([]any)
	return s.codec != nil && len(pair) == 2 && pair[0] == codecTag
}

// isPlainFormOf reports whether code without the nested codec would have recorded the wrapped value as plain.
func (s *Schema) isPlainFormOf(plain, wrapped any) bool {
	data, _ := json.Marshal(wrapped) // The value was parsed from JSON.
	decoded := reflect.New(s.codecType).Interface()
	if s.isOpaque || s.Decode(data, decoded, false) != nil {
		return false
	}
	data, err := recovering(Marshal, decoded)
	return err == nil && s.unwrap(data) == nil && s.sameValue(plain, parseFirst(data))
}
