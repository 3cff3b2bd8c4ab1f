package schema

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// depthMax is the nesting that encoding/json can decode.
const depthMax = 10_000

var errInterfaceSet = errors.New("an interface with methods can be stored only if it is nil; " +
	"copy its data to a concrete type, or call RegisterCodec for the type that contains it")

// Marshal is json.Marshal without HTML escaping.
func Marshal(v any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n")), nil
}

// Encode returns the JSON of v. Unless the schema converts a part, the bytes are those of [Marshal].
func (s *Schema) Encode(v reflect.Value) ([]byte, error) { return s.encode(v, 0) }

func (s *Schema) encode(v reflect.Value, depth int) ([]byte, error) {
	if !v.CanAddr() {
		// Marshal methods with pointer receivers apply only to addressable values.
		addressable := reflect.New(v.Type()).Elem()
		addressable.Set(v)
		v = addressable
	}
	switch kind := v.Kind(); {
	case !s.converts, kind == reflect.Pointer && v.IsNil():
		return Marshal(v.Addr().Interface())
	case depth > depthMax:
		return nil, errors.New("the value contains a cycle, or is nested too deeply")
	case kind == reflect.Pointer:
		return s.encode(v.Elem(), depth)
	case s.ref != nil:
		return s.ref.encode(v, depth)
	case s.isURL:
		return encodeURL(v.Addr().Interface())
	case s.codec != nil:
		return s.encodeWithCodec(v.Addr().Interface())
	case s.usesMarshalText:
		return Marshal(textValue{v.Addr().Interface().(encoding.TextMarshaler)})
	case kind == reflect.Struct:
		return s.encodeStruct(v, depth+1)
	case kind != reflect.Array && v.IsNil():
		return []byte("null"), nil
	case kind == reflect.Interface:
		return nil, errInterfaceSet
	case kind == reflect.Map:
		return s.encodeMap(v, depth+1)
	}
	items := make([][]byte, v.Len())
	for i := range items {
		var err error
		if items[i], err = s.elem.encode(v.Index(i), depth+1); err != nil {
			return nil, err
		}
	}
	return enclose('[', items, ']'), nil
}

// encodeMap leaves the text and the order of the keys to encoding/json.
func (s *Schema) encodeMap(v reflect.Value, depth int) ([]byte, error) {
	keyType := v.Type().Key()
	if s.keysUseMarshalText {
		keyType = reflect.TypeFor[textValue]()
	}
	entries := reflect.MakeMap(reflect.MapOf(keyType, reflect.TypeFor[json.RawMessage]()))
	for entry := v.MapRange(); entry.Next(); {
		data, err := s.elem.encode(entry.Value(), depth)
		if err != nil {
			return nil, err
		}
		key := entry.Key()
		if s.keysUseMarshalText {
			key = reflect.ValueOf(textValue{key.Interface().(encoding.TextMarshaler)})
		}
		entries.SetMapIndex(key, reflect.ValueOf(json.RawMessage(data)))
	}
	return Marshal(entries.Interface())
}

func (s *Schema) encodeStruct(v reflect.Value, depth int) ([]byte, error) {
	var members [][]byte
	for _, p := range s.properties {
		value, err := v.FieldByIndexErr(p.index)
		if err != nil { // An embedded pointer is nil.
			continue
		}
		if value = accessible(value); p.omits(value) {
			continue
		}
		var data []byte
		if p.quoted {
			data, err = encodeQuoted(value)
		} else {
			data, err = p.schema.encode(value, depth)
		}
		if err == errInterfaceSet { // Only the innermost field is named.
			return nil, fmt.Errorf("%s is set: %w", p.goName, err)
		}
		if err != nil {
			return nil, err
		}
		members = append(members, append([]byte(`"`+p.name+`":`), data...)) // A valid name needs no escapes.
	}
	return enclose('{', members, '}'), nil
}

// omits applies the options omitempty and omitzero to an addressable value.
func (f field) omits(v reflect.Value) bool {
	if f.hasOmitEmpty && v.Kind() != reflect.Struct && isEmpty(v) {
		return true
	}
	if !f.hasOmitZero {
		return false
	}
	pointer := v
	if v.Kind() != reflect.Pointer {
		pointer = v.Addr()
	}
	if custom, ok := pointer.Interface().(interface{ IsZero() bool }); ok && !pointer.IsNil() {
		return custom.IsZero()
	}
	return v.IsZero()
}

func isEmpty(v reflect.Value) bool {
	if kind := v.Kind(); kind == reflect.Array || kind == reflect.Slice || kind == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}

func encodeQuoted(v reflect.Value) ([]byte, error) {
	data, err := Marshal(quotedHolder(v).Interface())
	if err != nil {
		return nil, err
	}
	return data[len(`{"V":`) : len(data)-1], nil
}

// quotedHolder returns a pointer to a struct whose field V is a copy of v, because only a field can have the option "string".
func quotedHolder(v reflect.Value) reflect.Value {
	holder := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "V", Type: v.Type(), Tag: `json:",string"`}}))
	holder.Elem().Field(0).Set(v)
	return holder
}

// accessible permits the use of an embedded struct of an unexported type, which is a JSON field if its tag has a name.
func accessible(field reflect.Value) reflect.Value {
	if field.CanSet() {
		return field
	}
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

func enclose(opening byte, parts [][]byte, closing byte) []byte {
	return append(append([]byte{opening}, bytes.Join(parts, []byte(","))...), closing)
}
