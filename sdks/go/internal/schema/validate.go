package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Mismatch is a part of a value that does not match its schema.
type Mismatch struct {
	Path    []string `json:"path"`
	Message string   `json:"message"`
	// IsUnknownField is set if the type has no place for a field, which another version of the type may have.
	IsUnknownField bool `json:"-"`
	// QuotesValue is set if the message comes from a decoder, which may quote the value.
	QuotesValue bool `json:"-"`
}

func (m *Mismatch) Error() string {
	if len(m.Path) == 0 {
		return m.Message
	}
	return "at /" + strings.Join(m.Path, "/") + ": " + m.Message
}

func mismatchf(format string, args ...any) *Mismatch {
	return &Mismatch{Path: []string{}, Message: fmt.Sprintf(format, args...)}
}

func unknownFieldf(format string, args ...any) *Mismatch {
	m := mismatchf(format, args...)
	m.IsUnknownField = true
	return m
}

func (m *Mismatch) under(name string) *Mismatch {
	m.Path = slices.Insert(m.Path, 0, name)
	return m
}

// allowsNull reports whether the type can represent null, or has JSON methods that decide this.
func (s *Schema) allowsNull() bool {
	if s.ref != nil {
		return s.nullable || s.ref.allowsNull()
	}
	return s.nullable || s.jsonType == "" && !s.rejectsNull
}

// AllowsAnything reports whether every value matches the rendered schema.
func (s *Schema) AllowsAnything() bool { return s.jsonType == "" && s.ref == nil }

// Validate checks a value that was parsed with UseNumber. It finds what encoding/json would silently accept: unknown
// fields, names in the wrong case, misplaced nulls and arrays of the wrong length. It leaves the range of numbers to
// the decoder. Together, the two reject everything that the rendered schema rejects, except for a few times that Go
// accepts although RFC 3339 does not.
func (s *Schema) Validate(value any) *Mismatch { return s.validate(value, false) }

// ValidateKnownFields is like [Schema.Validate], but skips unknown fields.
func (s *Schema) ValidateKnownFields(value any) *Mismatch { return s.validate(value, true) }

func (s *Schema) validate(value any, skipsUnknown bool) *Mismatch {
	switch {
	case s.AllowsAnything() || value == nil && s.nullable || s.isWrapped(value):
		return nil
	case s.ref != nil:
		return s.ref.validate(value, skipsUnknown)
	}
	if actual := typeOf(value); actual != s.jsonType && (actual != "number" || s.jsonType != "integer") {
		return mismatchf("expected %s, but got %s", s.jsonType, actual)
	}
	switch value := value.(type) {
	case []any:
		if s.length != nil && len(value) != *s.length {
			return mismatchf("expected %d items, but got %d", *s.length, len(value))
		}
		for i, item := range value {
			if m := s.elem.validate(item, skipsUnknown); m != nil {
				return m.under(strconv.Itoa(i))
			}
		}
	case map[string]any:
		// Report the mismatch with the lowest name, so that the error does not depend on the map's order.
		var first *Mismatch
		for name, item := range value {
			if first == nil || name < first.Path[0] {
				if m := s.validateMember(name, item, skipsUnknown); m != nil {
					first = m.under(name)
				}
			}
		}
		return first
	}
	return nil
}

func (s *Schema) validateMember(name string, value any, skipsUnknown bool) *Mismatch {
	if s.elem != nil {
		return s.elem.validate(value, skipsUnknown)
	}
	if p := s.property(name); p != nil {
		return p.schema.validate(value, skipsUnknown)
	}
	if skipsUnknown || s.removed[name] {
		return nil
	}
	names := make([]string, len(s.properties))
	for i, p := range s.properties {
		names[i] = p.name
	}
	return mismatchf("unknown field; the fields are %q", names)
}

func typeOf(value any) string {
	switch value.(type) {
	case bool:
		return "boolean"
	case string:
		return "string"
	case json.Number:
		return "number"
	case []any:
		return "array"
	case map[string]any:
		return "object"
	}
	return "null"
}

// Redact returns a mismatch without any part of the value. It keeps the start of the path that consists of the type's own
// field names and of array indexes. A message may quote the value, and the key of a map is data too.
func (s *Schema) Redact(m *Mismatch) *Mismatch {
	redacted := mismatchf("the value does not match the type (details are omitted, because it is encrypted)")
	if redacted.IsUnknownField = m.IsUnknownField; m.IsUnknownField {
		redacted.Message = "the value has a field that the type lacks (its name is omitted, because it is encrypted)"
	}
	redacted.Path = s.declaredPath(m.Path)
	return redacted
}

// DescribeWithoutValue describes an error of decoding without the keys of maps and the messages of decoders.
func (s *Schema) DescribeWithoutValue(err error) string {
	m := &Mismatch{QuotesValue: true}
	errors.As(err, &m)
	redacted := &Mismatch{Path: s.declaredPath(m.Path), Message: m.Message}
	if m.QuotesValue {
		redacted.Message = "the value does not match the type"
	}
	return redacted.Error()
}

// declaredPath returns the start of the path that consists of the type's own field names and of array indexes.
func (s *Schema) declaredPath(path []string) []string {
	declared := []string{}
	for _, name := range path {
		for s.ref != nil {
			s = s.ref
		}
		if p := s.property(name); p != nil {
			s = p.schema
		} else if s.jsonType == "array" && s.elem != nil {
			s = s.elem
		} else {
			break
		}
		declared = append(declared, name)
	}
	return declared
}
