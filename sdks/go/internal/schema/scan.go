package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
)

// FindLoss returns the first part of a value that decoding would drop, apart from unknown fields that are zero or
// declared as removed. It also finds what [Schema.FindInvalidNull] finds.
//
// data must be valid JSON. Known fields are scanned without allocations, because every read of state passes through here.
func (s *Schema) FindLoss(data []byte) *Mismatch {
	if !bytes.ContainsAny(data, "{[") {
		return s.FindInvalidNull(data)
	}
	return s.scan(data, scanOptions{})
}

// FindInvalidNull returns the first null that its type cannot represent, which encoding/json would read as a zero
// value. data must be valid JSON.
func (s *Schema) FindInvalidNull(data []byte) *Mismatch {
	if !bytes.Contains(data, []byte("null")) {
		return nil
	}
	return s.scan(data, scanOptions{allowsLoss: true})
}

type scanOptions struct {
	allowsLoss bool
	// onInteger, if set, receives the remaining data at each value whose type is an integer.
	onInteger func(rest []byte)
}

func (s *Schema) scan(data []byte, options scanOptions) (m *Mismatch) {
	if !s.AllowsAnything() || !s.allowsNull() {
		_, m = s.scanValue(skipSeparators(data), options)
	}
	return m
}

// scanValue scans the value at the start of data, and returns the data after it.
func (s *Schema) scanValue(data []byte, options scanOptions) (rest []byte, m *Mismatch) {
	switch {
	case data[0] == 'n' && !s.allowsNull():
		return nil, mismatchf("expected %s, but got null; to accept null, use a pointer type", cmp.Or(s.jsonType, "a value"))
	case s.quoted && !s.nullable && bytes.HasPrefix(data, []byte(`"null"`)):
		return nil, mismatchf(`expected a value, but got "null"; to accept it, use a pointer type`)
	case data[0] == 'n', s.codec != nil && s.unwrap(data) != nil:
	case s.ref != nil:
		return s.ref.scanValue(data, options)
	case options.onInteger != nil && s.jsonType == "integer":
		options.onInteger(data)
	case s.jsonType == "array" && data[0] == '[':
		rest = skipSeparators(data[1:])
		for i := 0; rest[0] != ']'; i++ {
			if s.length != nil && i == *s.length && !options.allowsLoss {
				return nil, mismatchf("the type holds only %d items, so the others would be lost", i)
			}
			if rest, m = s.elem.scanValue(rest, options); m != nil {
				return nil, m.under(strconv.Itoa(i))
			}
		}
		return skipSeparators(rest[1:]), nil
	case s.jsonType == "object" && data[0] == '{':
		return s.scanObject(data, options)
	}
	return skipValue(data), nil
}

func (s *Schema) scanObject(data []byte, options scanOptions) (rest []byte, m *Mismatch) {
	present := append(make([]bool, 0, 64), make([]bool, len(s.properties))...)
	rest = skipSeparators(data[1:])
	for position := 0; rest[0] != '}'; position++ {
		var name []byte
		name, rest = readName(rest)
		member := s.elem
		if i := s.propertyIndex(name, position); i >= 0 {
			if present[i] && !options.allowsLoss {
				return nil, unknownFieldf("the field %.100q would overwrite another one, because both are decoded into %q", name, s.properties[i].name)
			}
			member, present[i] = s.properties[i].schema, true
		}
		if member == nil {
			if !options.allowsLoss && !s.removed[string(name)] && !isUntypedZero(parseFirst(rest)) {
				return nil, unknownFieldf("the type has no field %.100q. Deploy code that has it (or undo a rollback), "+
					"or discard its value with the field _ struct{} `holdfast:\"removed=%.100[1]s\"`", name)
			}
			rest = skipValue(rest)
		} else if rest, m = member.scanValue(rest, options); m != nil {
			return nil, m.under(string(name))
		}
	}
	return skipSeparators(rest[1:]), nil
}

// propertyIndex matches a name as encoding/json does, or returns -1. likely is the index to try first.
func (s *Schema) propertyIndex(name []byte, likely int) int {
	if likely < len(s.properties) && s.properties[likely].name == string(name) {
		return likely
	}
	if i := slices.IndexFunc(s.properties, func(p property) bool { return p.name == string(name) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(s.properties, func(p property) bool { return bytes.EqualFold([]byte(p.name), name) })
}

func readName(data []byte) (name, rest []byte) {
	end := stringEnd(data)
	if name = data[1 : end-1]; bytes.IndexByte(name, '\\') >= 0 {
		var text string
		_ = json.Unmarshal(data[:end], &text) // The data is valid.
		name = []byte(text)
	}
	return name, skipSeparators(data[end:])
}

// stringEnd returns the length of the string at the start of data, with its quotes.
func stringEnd(data []byte) int {
	i := 1
	for ; data[i] != '"'; i++ {
		if data[i] == '\\' {
			i++
		}
	}
	return i + 1
}

// skipValue returns the data from the next value or closing bracket on.
func skipValue(data []byte) []byte {
	for i, depth := 0, 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"':
			i += stringEnd(data[i:]) - 1
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == '}' || c == ']'):
			return skipSeparators(data[i:])
		case c == '}' || c == ']':
			depth--
		}
	}
	return nil
}

func skipSeparators(data []byte) []byte {
	for len(data) > 0 && (data[0] <= ' ' || data[0] == ',' || data[0] == ':') {
		data = data[1:]
	}
	return data
}
