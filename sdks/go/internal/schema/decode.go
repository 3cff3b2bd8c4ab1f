package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
)

// Unmarshal is json.Unmarshal, except that a number in an interface becomes a json.Number and keeps every digit.
func Unmarshal(data []byte, target any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(target); err != nil {
		return err
	}
	if len(bytes.TrimLeft(data[decoder.InputOffset():], " \t\r\n")) > 0 {
		return errors.New("unexpected data after the JSON value")
	}
	return nil
}

// Converts reports whether the type contains a part that encoding/json would lose, and therefore needs [Schema.Decode].
func (s *Schema) Converts() bool { return s.converts }

// Decode is like [Unmarshal], but also reads URLs and wrapped values. It passes isLenient to the codecs.
func (s *Schema) Decode(data []byte, target any, isLenient bool) error {
	if !json.Valid(data) {
		return json.Unmarshal(data, new(any))
	}
	if _, m := s.decode(skipSeparators(data), reflect.ValueOf(target).Elem(), isLenient); m != nil {
		return m
	}
	return nil
}

// decode reads the value at the start of data into v, and returns the data after it.
func (s *Schema) decode(data []byte, v reflect.Value, isLenient bool) (rest []byte, m *Mismatch) {
	read := Unmarshal
	switch wrapped := s.unwrap(data); {
	case !s.converts || data[0] == 'n':
	case v.Kind() == reflect.Pointer:
		return s.decode(data, allocate(v), isLenient)
	case s.ref != nil:
		return s.ref.decode(data, v, isLenient)
	case s.isURL:
		read = decodeURL
	case wrapped != nil:
		return skipValue(data), asMismatch(s.codec.Decode(wrapped, v.Addr().Interface(), isLenient))
	case s.jsonType == "array" && data[0] == '[':
		return s.decodeArray(data, v, isLenient)
	case s.jsonType == "object" && data[0] == '{':
		return s.decodeObject(data, v, isLenient)
	}
	data, rest = cutValue(data)
	err := read(data, v.Addr().Interface())
	if _, isMismatch := err.(*json.UnmarshalTypeError); isMismatch {
		v.SetZero()
		err = read(s.NormalizeIntegers(data), v.Addr().Interface())
	}
	return rest, asMismatch(err)
}

func (s *Schema) decodeArray(data []byte, v reflect.Value, isLenient bool) (rest []byte, m *Mismatch) {
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}
	rest = skipSeparators(data[1:])
	for i := 0; rest[0] != ']'; i++ {
		if v.Kind() == reflect.Slice {
			v.Grow(1)
			v.SetLen(i + 1)
		}
		if i >= v.Len() {
			rest = skipValue(rest)
		} else if rest, m = s.elem.decode(rest, v.Index(i), isLenient); m != nil {
			return nil, m.under(strconv.Itoa(i))
		}
	}
	return skipSeparators(rest[1:]), nil
}

func (s *Schema) decodeObject(data []byte, v reflect.Value, isLenient bool) (rest []byte, m *Mismatch) {
	if v.Kind() == reflect.Map && v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	rest = skipSeparators(data[1:])
	for position := 0; rest[0] != '}'; position++ {
		name, value := readName(rest)
		if v.Kind() == reflect.Map {
			rest, m = s.decodeEntry(rest[:stringEnd(rest)], value, v, isLenient)
		} else if i := s.propertyIndex(name, position); i >= 0 {
			rest, m = s.properties[i].decode(value, v, isLenient)
		} else {
			rest = skipValue(value)
		}
		if m != nil {
			return nil, m.under(string(name))
		}
	}
	return skipSeparators(rest[1:]), nil
}

// decodeEntry adds an entry to the map v. It leaves the conversion of the key to encoding/json.
func (s *Schema) decodeEntry(quotedKey, data []byte, v reflect.Value, isLenient bool) (rest []byte, m *Mismatch) {
	keys := reflect.New(reflect.MapOf(v.Type().Key(), reflect.TypeFor[int]()))
	if err := json.Unmarshal(fmt.Appendf(nil, "{%s:0}", quotedKey), keys.Interface()); err != nil {
		return nil, asMismatch(err)
	}
	item := reflect.New(v.Type().Elem()).Elem()
	rest, m = s.elem.decode(data, item, isLenient)
	v.SetMapIndex(keys.Elem().MapKeys()[0], item)
	return rest, m
}

// decode sets the field in the struct v.
func (p *property) decode(data []byte, v reflect.Value, isLenient bool) (rest []byte, m *Mismatch) {
	for _, i := range p.index {
		v = allocate(v).Field(i)
	}
	if !p.quoted {
		return p.schema.decode(data, accessible(v), isLenient)
	}
	data, rest = cutValue(data)
	holder := quotedHolder(v)
	err := json.Unmarshal(fmt.Appendf(nil, `{"V":%s}`, data), holder.Interface())
	v.Set(holder.Elem().Field(0))
	return rest, asMismatch(err)
}

// allocate is like reflect.Indirect, but first points a nil pointer to a new value.
func allocate(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		v.Set(reflect.New(v.Type().Elem()))
	}
	return reflect.Indirect(v)
}

// cutValue splits data after its first value.
func cutValue(data []byte) (value, rest []byte) {
	rest = skipValue(data)
	return bytes.TrimRight(data[:len(data)-len(rest)], ", \t\r\n"), rest
}

func asMismatch(err error) *Mismatch {
	if m, ok := err.(*Mismatch); ok || err == nil {
		return m
	}
	return &Mismatch{Path: []string{}, Message: err.Error(), QuotesValue: true}
}
