package schema

import (
	"encoding/json"
	"reflect"
	"strings"
)

// isUntypedZero reports whether the value of an unknown field counts as absent. Without its type, a pointer to zero and
// a map of zeros cannot be distinguished from a zero value. Other ambiguous values, such as "0" and [0], count as data.
// The server has the same rule, which docs/reference/protocol.md defines.
func isUntypedZero(value any) bool {
	switch value := value.(type) {
	case bool:
		return !value
	case json.Number:
		mantissa, _, _ := strings.Cut(strings.ToLower(string(value)), "e")
		return strings.Trim(mantissa, "-0.") == ""
	case string:
		return value == "" || value == "0001-01-01T00:00:00Z" || value == "00000000-0000-0000-0000-000000000000"
	case []any:
		return len(value) == 0
	case map[string]any:
		isSet := len(value) > 0 // The encoding of a map[K]struct{}, whose keys are its data.
		for _, member := range value {
			if !isUntypedZero(member) {
				return false
			}
			object, isObject := member.(map[string]any)
			isSet = isSet && isObject && len(object) == 0
		}
		return !isSet
	}
	return true
}

// isZero reports whether a parsed value is the zero value of the field. An empty slice or map counts as nil.
func (p *property) isZero(value any) bool {
	s := p.schema
	for s.ref != nil {
		s = s.ref
	}
	object, isObject := value.(map[string]any)
	switch {
	case p.isPointer:
		return value == nil
	case s.isWrapped(value):
	case isObject && s.jsonType == "object":
		return s.sameValue(object, map[string]any{})
	case s.nullable:
		return !isObject && isUntypedZero(value)
	}
	return s.sameValue(value, p.zero())
}

// encodeZero returns the parsed JSON of the field's zero value, or nil if its marshal method rejects that value.
func (f field) encodeZero(s *Schema) (zero any) {
	defer func() { _ = recover() }()
	data, err := s.Encode(reflect.Zero(f.typ))
	if err != nil {
		return nil
	}
	if s.quoted {
		return string(data)
	}
	return parseFirst(data)
}
