package schema

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// Same reports whether two versions of the type have encoded the same value. It ignores the order of fields, and a
// struct field that only one value has, if it is zero or declared as removed. Map entries always count. a is the
// recorded value.
func (s *Schema) Same(a, b []byte) bool {
	return json.Valid(a) && json.Valid(b) && s.sameValue(parseFirst(a), parseFirst(b))
}

// parseFirst parses the valid JSON value at the start of data.
func parseFirst(data []byte) (value any) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	_ = decoder.Decode(&value)
	return value
}

func (s *Schema) sameValue(a, b any) bool {
	switch {
	case s.ref != nil:
		return s.ref.sameValue(a, b)
	case s.isWrapped(a):
	case s.isWrapped(b):
		return s.isPlainFormOf(a, b)
	case typeOf(a) != s.jsonType || typeOf(b) != s.jsonType:
	case s.jsonType == "array":
		return slices.EqualFunc(a.([]any), b.([]any), s.elem.sameValue)
	case s.elem != nil:
		return maps.EqualFunc(a.(map[string]any), b.(map[string]any), s.elem.sameValue)
	case s.jsonType == "object":
		return s.sameStruct(a.(map[string]any), b.(map[string]any))
	}
	return reflect.DeepEqual(a, b)
}

func (s *Schema) sameStruct(a, b map[string]any) bool {
	for name, value := range a {
		other, isShared := b[name]
		if p := s.property(name); isShared && p != nil {
			if !p.schema.sameValue(value, other) {
				return false
			}
		} else if !s.equalsAbsent(name, value) {
			return false
		}
	}
	for name, value := range b {
		if _, isShared := a[name]; (!isShared || s.property(name) == nil) && !s.equalsAbsent(name, value) {
			return false
		}
	}
	return true
}

func (s *Schema) equalsAbsent(name string, value any) bool {
	if p := s.property(name); p != nil {
		return p.isZero(value)
	}
	return s.removed[name] || isUntypedZero(value)
}
