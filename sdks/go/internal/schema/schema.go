// Package schema describes the JSON that encoding/json produces for a Go type. It renders the description as JSON
// Schema, validates values against it, and rejects types that would not survive encoding and decoding. It also
// encodes and decodes the parts of a value that encoding/json would lose: URLs, and types with a codec.
package schema

import (
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"sync"
	"time"
)

// Schema describes the JSON form of a type. The zero Schema allows any value. A recursive type gives a cyclic graph.
type Schema struct {
	jsonType    string // "" for any value
	nullable    bool
	rejectsNull bool // although jsonType is ""
	format      string
	base64      bool
	quoted      bool // by the "string" option, with which encoding/json reads "null" as null
	integerKeys bool // of a map
	min, max    *int64
	length      *int    // of a Go array
	elem        *Schema // of an array, slice or map; nil for a struct
	properties  []property
	removed     map[string]bool // the JSON names that a struct declares as removed
	// ref is set instead of jsonType for a pointer to a type that was still being described.
	ref *Schema
	// recursive is set if the schema contains itself, and must therefore be rendered under "$defs".
	recursive bool

	codec     Codec        // if set, the other fields describe the plain form
	codecType reflect.Type // the type whose pointers the codec takes
	isURL     bool         // a url.URL or url.Userinfo
	isOpaque  bool         // a struct whose data is all unexported
	unwritten []unwrittenField
	// See mayHideMarshalText.
	usesMarshalText, keysUseMarshalText bool
	// These flags are also set on every schema that contains this one, so that other types need no traversal.
	converts bool // is a URL, has a codec or an extended tag, uses MarshalText, or is an interface that must be nil
	mayDrop  bool // is opaque, is an interface or has unwritten fields
}

type property struct {
	field
	goName    string
	schema    *Schema
	isPointer bool
	zero      func() any // returns the parsed JSON of the zero value
}

// property returns the field with exactly this JSON name, or nil.
func (s *Schema) property(name string) *property {
	for i := range s.properties {
		if s.properties[i].name == name {
			return &s.properties[i]
		}
	}
	return nil
}

// For describes t. It returns an error if values of t cannot be encoded and decoded again. It assumes that the
// outermost value is encoded through a pointer, so that methods with pointer receivers apply.
// findCodec, if set, returns the codec for pointers to a type, or nil.
func For(t reflect.Type, findCodec func(reflect.Type) Codec) (*Schema, error) {
	return builder{findCodec: findCodec}.build(t)
}

// builder is passed by value, so a change of its flags applies to the current type and its parts.
type builder struct {
	enclosing     map[visit]*Schema // the types that are being described
	findCodec     func(reflect.Type) Codec
	isPlain       bool // only encoding/json reaches this part, so nothing is converted
	allowsOpaque  bool
	allowsAnyType bool // an unsupported type gives the zero Schema instead of an error
}

func (b builder) build(t reflect.Type) (*Schema, error) {
	b.enclosing = map[visit]*Schema{}
	s, err := b.describe(t, true)
	for isChanged := err == nil; isChanged; {
		isChanged = s.inheritFlags(map[*Schema]bool{})
	}
	return s, err
}

// inheritFlags copies converts and mayDrop from the parts of s. A cyclic graph can need several passes.
func (s *Schema) inheritFlags(visited map[*Schema]bool) (isChanged bool) {
	visited[s] = true
	parts := []*Schema{s.ref, s.elem}
	for _, p := range s.properties {
		parts = append(parts, p.schema)
	}
	for _, part := range parts {
		if part == nil {
			continue
		}
		if !visited[part] && part.inheritFlags(visited) || part.converts && !s.converts || part.mayDrop && !s.mayDrop {
			isChanged = true
		}
		s.converts, s.mayDrop = s.converts || part.converts, s.mayDrop || part.mayDrop
	}
	return isChanged
}

// visit includes addressability, because encoding/json calls pointer methods only on addressable values.
type visit struct {
	typ         reflect.Type
	addressable bool
	isPlain     bool
}

func (b builder) describe(t reflect.Type, addressable bool) (*Schema, error) {
	if s := b.enclosing[visit{t, addressable, b.isPlain}]; s != nil {
		s.recursive = true
		return &Schema{ref: s}, nil
	}
	if !b.isPlain && (t == reflect.TypeFor[url.URL]() || t == reflect.TypeFor[url.Userinfo]()) {
		return &Schema{jsonType: "string", isURL: true, converts: true}, nil
	}
	var codec Codec
	if !b.isPlain && b.findCodec != nil {
		codec = b.findCodec(t)
	}
	if codec != nil {
		b.allowsOpaque, b.allowsAnyType = true, true
	}
	s, err := b.describePlainForm(t, addressable)
	if err != nil && b.allowsAnyType {
		s, err = &Schema{}, nil
	}
	if codec != nil {
		s.codec, s.codecType, s.converts = codec, t, true
	}
	return s, err
}

func (b builder) describePlainForm(t reflect.Type, addressable bool) (*Schema, error) {
	switch t {
	case reflect.TypeFor[time.Time]():
		return &Schema{jsonType: "string", format: "date-time"}, nil
	case reflect.TypeFor[json.Number]():
		return &Schema{jsonType: "number"}, nil
	}
	pointer := reflect.PointerTo(t)
	encodesJSON, decodesJSON := marshalsJSON(pointer), unmarshalsJSON(pointer)
	encodes := encodesJSON || marshalsText(pointer)
	decodes := decodesJSON || pointer.Implements(textUnmarshaler)
	if encodes && !addressable && !marshalsJSON(t) && (encodesJSON || !marshalsText(t)) {
		return nil, fmt.Errorf("encoding/json does not call the marshal method of *%s for a map value; store a pointer in the map", t)
	}
	if encodes && decodes {
		unwritten := fieldsHiddenByMarshaler(t)
		s := &Schema{unwritten: unwritten, mayDrop: unwritten != nil}
		if !encodesJSON && !decodesJSON {
			s.jsonType = "string"
		}
		s.usesMarshalText = !b.isPlain && !encodesJSON && mayHideMarshalText(t)
		s.converts = s.usesMarshalText
		return s, nil
	}
	if encodes || decodes {
		b.isPlain, b.allowsOpaque = true, false
	}
	s, key := &Schema{}, visit{t, addressable, b.isPlain}
	b.enclosing[key] = s
	defer delete(b.enclosing, key)
	if err := b.fill(s, t, addressable); err != nil {
		return nil, err
	}
	if encodes || decodes {
		// One direction uses the structure, which was just checked. The other direction can use any JSON. Only JSON
		// methods can write or read null.
		return &Schema{rejectsNull: !encodesJSON && !decodesJSON && !s.nullable}, nil
	}
	return s, nil
}

func (b builder) fill(s *Schema, t reflect.Type, addressable bool) (err error) {
	switch kind := t.Kind(); kind {
	case reflect.Interface:
		// Library structs have optional unions, which can be stored while they are nil. An error field is rejected at
		// once, because it would otherwise pass every test without a failure.
		if t.NumMethod() > 0 && b.allowsOpaque && !b.allowsAnyType && t != reflect.TypeFor[error]() {
			s.converts = true
			return nil
		}
		if t.NumMethod() > 0 {
			return fmt.Errorf("the interface %s cannot be decoded; use a concrete type, or call RegisterCodec for the type that contains it", t)
		}
		s.mayDrop = true
	case reflect.Pointer:
		inner, err := b.describe(t.Elem(), true)
		if err != nil {
			return err
		}
		if inner.ref == s {
			return fmt.Errorf("%s points only to itself; use another type", t)
		}
		if inner.recursive {
			inner = &Schema{ref: inner}
		}
		recursive := s.recursive
		*s = *inner
		s.nullable, s.recursive = true, recursive
	case reflect.Slice:
		s.nullable = true
		if elem := reflect.PointerTo(t.Elem()); t.Elem().Kind() == reflect.Uint8 &&
			!marshalsJSON(elem) && !marshalsText(elem) {
			s.jsonType, s.base64 = "string", true
			return nil
		}
		s.jsonType = "array"
		s.elem, err = b.describe(t.Elem(), true)
	case reflect.Array:
		length := t.Len()
		s.jsonType, s.length = "array", &length
		s.elem, err = b.describe(t.Elem(), addressable)
	case reflect.Map:
		key := t.Key()
		if scalar := scalarType(key.Kind()); scalar != "string" && scalar != "integer" &&
			!(marshalsText(key) && reflect.PointerTo(key).Implements(textUnmarshaler)) {
			return fmt.Errorf("the keys of %s cannot be encoded as JSON; use strings, integers or a type with MarshalText and UnmarshalText", t)
		}
		s.jsonType, s.nullable = "object", true
		s.integerKeys = scalarType(key.Kind()) == "integer" && !reflect.PointerTo(key).Implements(textUnmarshaler)
		s.keysUseMarshalText = !b.isPlain && key.Implements(textMarshaler) && mayHideMarshalText(key)
		s.converts = s.keysUseMarshalText
		s.elem, err = b.describe(t.Elem(), false)
	case reflect.Struct:
		return b.fillStruct(s, t, addressable)
	default:
		if s.jsonType = scalarType(kind); s.jsonType == "" {
			return fmt.Errorf(`%s cannot be encoded as JSON; use another type, or tag the field with json:"-"`, t)
		}
		if s.jsonType == "integer" {
			s.min, s.max = integerBounds(t)
		}
	}
	return err
}

func (b builder) fillStruct(s *Schema, t reflect.Type, addressable bool) error {
	fields, err := fieldsOf(t)
	if err != nil {
		return err
	}
	s.isOpaque = len(fields) == 0 && holdsUnexportedData(t)
	if s.isOpaque && !b.allowsAnyType && hasForeignFields(t) {
		return fmt.Errorf("%s has no exported fields and lacks the methods of the type that it is defined from, so its contents would be lost; "+
			"use that type or an alias, call RegisterCodec, or implement json.Marshaler and json.Unmarshaler", t)
	}
	if s.isOpaque && !b.allowsOpaque {
		return fmt.Errorf("%s has no exported fields, so its contents would be lost; export them, call RegisterCodec, or implement json.Marshaler and json.Unmarshaler", t)
	}
	b.allowsOpaque = b.allowsOpaque || !b.isPlain
	s.unwritten = embeddedOpaqueFields(t)
	s.mayDrop = s.isOpaque || s.unwritten != nil
	s.converts = !b.isPlain && hasExtendedTag([]reflect.Type{t})
	s.jsonType, s.removed = "object", map[string]bool{}
	collectRemoved(s.removed, []reflect.Type{t})
	for _, f := range fields {
		inner, err := b.describe(f.typ, addressable || throughPointer(t, f.index))
		if err != nil {
			return fmt.Errorf("field %s: %w", t.FieldByIndex(f.index).Name, err)
		}
		if f.quoted && inner.jsonType != "" {
			inner = &Schema{jsonType: "string", nullable: inner.nullable, quoted: true}
		}
		s.properties = append(s.properties, property{
			field: f, goName: goName(t, f.index), schema: inner, isPointer: f.typ.Kind() == reflect.Pointer,
			zero: sync.OnceValue(func() any { return f.encodeZero(inner) }),
		})
	}
	return nil
}

// throughPointer reports whether a field is promoted through an embedded pointer.
func throughPointer(t reflect.Type, index []int) bool {
	for _, i := range index[:len(index)-1] {
		if t = t.Field(i).Type; t.Kind() == reflect.Pointer {
			return true
		}
	}
	return false
}

// scalarType returns the JSON type of a scalar kind, or "".
func scalarType(kind reflect.Kind) string {
	switch {
	case kind == reflect.Bool:
		return "boolean"
	case kind == reflect.String:
		return "string"
	case kind == reflect.Float32 || kind == reflect.Float64:
		return "number"
	case kind >= reflect.Int && kind <= reflect.Uintptr:
		return "integer"
	}
	return ""
}

// integerBounds omits the bounds of 64-bit integers, which a double cannot represent exactly. It treats int and uint
// as 64-bit integers, so that the schema is the same on every platform.
func integerBounds(t reflect.Type) (lowest, highest *int64) {
	switch t.Kind() {
	case reflect.Int8, reflect.Int16, reflect.Int32:
		low, high := int64(-1)<<(t.Bits()-1), int64(1)<<(t.Bits()-1)-1
		return &low, &high
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		high := int64(1)<<t.Bits() - 1
		return new(int64), &high
	case reflect.Uint, reflect.Uint64, reflect.Uintptr:
		return new(int64), nil
	}
	return nil, nil
}
