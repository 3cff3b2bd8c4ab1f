package schema

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
)

// Purpose selects a variant of the JSON Schema.
type Purpose int

const (
	// Input documents what a caller may send. Every field is optional, and unknown fields are not allowed.
	Input Purpose = iota
	// Validation is Input for the server, which needs patterns to reject the times, bytes and map keys that Go rejects.
	// It also allows removed fields, and describes the zero values of the others.
	Validation
	// Fingerprint is Input with the removed fields, so it changes whenever the accepted fields do.
	Fingerprint
	// Output documents what the encoder writes. Fields that it always writes are required. A later release may add fields.
	Output
)

// timePattern requires an uppercase T and a complete time zone, and excludes leap seconds.
const timePattern = `T[0-9:]{6}[0-5][0-9.]+(Z|[+-][0-9]{2}:[0-9]{2})$`

// These patterns match everything that Go accepts. They leave the length of base64 and the range of keys to the decoder.
const (
	base64Pattern  = `^[A-Za-z0-9+/\r\n]*(=[=\r\n]*)?$`
	integerPattern = `^[+-]?[0-9]+$`
)

// Render returns the JSON Schema (2020-12). Properties are in declaration order, which is the order of the console's forms.
func (s *Schema) Render(purpose Purpose) json.RawMessage {
	r := renderer{purpose: purpose}
	root := r.render(s)
	var defs object
	// Rendering a definition can add others.
	for i := 0; i < len(r.defs); i++ {
		defs = append(defs, member{defName(i), r.inline(r.defs[i])})
	}
	if defs != nil {
		root = append(root, member{"$defs", defs})
	}
	text, _ := root.MarshalJSON() // The renderer uses only values that can be encoded.
	return text
}

type renderer struct {
	purpose Purpose
	defs    []*Schema
}

// defName does not use the Go name, so that renaming a type does not change the schema.
func defName(index int) string { return "type" + strconv.Itoa(index+1) }

func (r *renderer) render(s *Schema) object {
	if !s.recursive {
		return r.inline(s)
	}
	if !slices.Contains(r.defs, s) {
		r.defs = append(r.defs, s)
	}
	return object{{"$ref", "#/$defs/" + defName(slices.Index(r.defs, s))}}
}

// describesWrapped is false for the fingerprint, which must not change when the SDK is upgraded.
func (r *renderer) describesWrapped(s *Schema) bool {
	return s.codec != nil && r.purpose != Fingerprint
}

func (r *renderer) inline(s *Schema) object {
	if r.describesWrapped(s) && s.jsonType == "array" {
		return object{{"anyOf", []object{r.keywords(s), {{"type", "array"}}}}}
	}
	return r.keywords(s)
}

// typeKeyword lists the wrapped form as one more type, so that the server still recognizes a struct.
func (r *renderer) typeKeyword(s *Schema) any {
	types := []string{s.jsonType}
	if r.describesWrapped(s) && s.jsonType != "array" {
		types = append(types, "array")
	}
	if s.nullable {
		types = append(types, "null")
	}
	if len(types) == 1 {
		return s.jsonType
	}
	return types
}

func (r *renderer) keywords(s *Schema) object {
	switch {
	case s.ref != nil && s.nullable:
		return object{{"anyOf", []object{r.render(s.ref), {{"type", "null"}}}}}
	case s.ref != nil:
		return r.render(s.ref)
	case s.jsonType == "":
		return object{}
	}
	out := object{{"type", r.typeKeyword(s)}}
	add := func(condition bool, name string, value any) {
		if condition {
			out = append(out, member{name, value})
		}
	}
	add(s.format != "", "format", s.format)
	add(s.format == "date-time" && r.purpose == Validation, "pattern", timePattern)
	add(s.base64, "contentEncoding", "base64")
	add(s.base64 && r.purpose == Validation, "pattern", base64Pattern)
	add(s.integerKeys && r.purpose == Validation, "propertyNames", object{{"pattern", integerPattern}})
	add(s.min != nil, "minimum", s.min)
	add(s.max != nil, "maximum", s.max)
	if s.jsonType == "integer" && s.max == nil && r.purpose == Validation {
		// The server compares doubles, so these bounds of 64-bit integers are rounded outward. The decoder rejects the
		// invalid values that round to a bound.
		isSigned := s.min == nil
		add(isSigned, "minimum", float64(math.MinInt64))
		add(isSigned, "maximum", float64(math.MaxInt64))
		add(!isSigned, "maximum", float64(math.MaxUint64))
	}
	add(s.length != nil, "minItems", s.length)
	add(s.length != nil, "maxItems", s.length)
	switch {
	case s.jsonType == "array":
		add(true, "items", r.render(s.elem))
	case s.elem != nil:
		add(true, "additionalProperties", r.render(s.elem))
	case s.jsonType == "object":
		properties, required := object{}, []string(nil)
		for _, p := range s.properties {
			properties = append(properties, member{p.name, append(r.render(p.schema), r.describeZero(p)...)})
			if !p.optional {
				required = append(required, p.name)
			}
		}
		add(true, "properties", append(properties, r.removedFields(s)...))
		add(r.purpose == Output && required != nil, "required", required)
		add(r.purpose != Output, "additionalProperties", false)
	}
	return out
}

// describeZero returns the keywords for a field whose zero value does not follow from its JSON type.
func (r *renderer) describeZero(p property) object {
	switch {
	case r.purpose != Validation:
	case p.isPointer:
		return object{{"x-holdfast-pointer", true}}
	case p.omitsZero || p.schema.jsonType == "object" || p.schema.ref != nil || p.zero() == nil:
	case p.schema.jsonType == "" || !slices.Contains([]any{false, "", json.Number("0")}, p.zero()):
		return object{{"default", p.zero()}}
	}
	return nil
}

func (r *renderer) removedFields(s *Schema) (fields object) {
	for _, name := range slices.Sorted(maps.Keys(s.removed)) {
		if (r.purpose == Validation || r.purpose == Fingerprint) && s.property(name) == nil {
			fields = append(fields, member{name, object{{"x-holdfast-removed", true}}})
		}
	}
	return fields
}

// object is a JSON object that keeps the order of its members.
type object []member

type member struct {
	name  string
	value any
}

func (o object) MarshalJSON() ([]byte, error) {
	out := []byte{'{'}
	for i, m := range o {
		if i > 0 {
			out = append(out, ',')
		}
		name, _ := json.Marshal(m.name)
		value, err := json.Marshal(m.value)
		if err != nil {
			return nil, err
		}
		out = append(append(append(out, name...), ':'), value...)
	}
	return append(out, '}'), nil
}
