package schema

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
)

// FindRename looks for an object that has a field that its struct lacks, and lacks a field that the struct always
// writes. The value does not show whether the field was renamed, in which case decoding would silently lose it.
//
// A value always passes if the same type wrote it, or a type that only has more or only has fewer fields. Code that is
// draining or was rolled back depends on that, because it reads the state that a newer release has written.
//
// data must be valid JSON. It is scanned without allocations, because every read of state passes through here.
func (s *Schema) FindRename(data []byte) *Mismatch {
	if bytes.IndexByte(data, '{') < 0 {
		return nil
	}
	_, mismatch := s.findRename(skipSeparators(data))
	return mismatch
}

// findRename scans the value at the start of data, and returns the data after it.
func (s *Schema) findRename(data []byte) (rest []byte, m *Mismatch) {
	switch {
	case s.ref != nil:
		return s.ref.findRename(data)
	case s.jsonType == "array" && data[0] == '[':
		rest = skipSeparators(data[1:])
		for i := 0; rest[0] != ']'; i++ {
			if rest, m = s.elem.findRename(rest); m != nil {
				return nil, m.under(strconv.Itoa(i))
			}
		}
		return skipSeparators(rest[1:]), nil
	case s.jsonType == "object" && data[0] == '{':
		return s.findRenameInObject(data)
	}
	return skipValue(data), nil
}

func (s *Schema) findRenameInObject(data []byte) (rest []byte, m *Mismatch) {
	var unknown []byte
	present := append(make([]bool, 0, 64), make([]bool, len(s.properties))...)
	rest = skipSeparators(data[1:])
	for position := 0; rest[0] != '}'; position++ {
		var name []byte
		name, rest = readName(rest)
		member := s.elem
		if i := s.propertyIndex(name, position); i >= 0 {
			member, present[i] = s.properties[i].schema, true
		}
		if member == nil {
			// A null holds nothing that could be lost.
			if unknown == nil && rest[0] != 'n' {
				unknown = name
			}
			rest = skipValue(rest)
		} else if rest, m = member.findRename(rest); m != nil {
			return nil, m.under(string(name))
		}
	}
	var missing []string
	for i, p := range s.properties {
		if unknown != nil && !present[i] && !p.optional {
			missing = append(missing, p.name)
		}
	}
	if missing == nil {
		return skipSeparators(rest[1:]), nil
	}
	return nil, mismatchf("the value has the field %.100q, which the type lacks, and lacks the type's fields %q, so a field may "+
		"have been renamed. Keep %.100[1]q in the struct while stored values have it, and read it if the new field is empty", unknown, missing)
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
