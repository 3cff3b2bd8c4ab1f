package value

import (
	"reflect"
	"strconv"
)

const (
	// exactIntegerMark follows an integer that the TypeScript SDK must read as a bigint. It is whitespace, so every
	// other reader sees plain JSON.
	exactIntegerMark = "\t \t  \t"
	maxSafeInteger   = 1<<53 - 1
	minUnsafeDigits  = 16
)

// markIntegers marks the integers in data, the JSON of v, that a JavaScript number cannot hold.
func markIntegers(data []byte, v reflect.Value) []byte {
	var (
		marked   []byte
		copied   int
		integers *integerSet
	)
	for i := 0; i < len(data); i++ {
		if data[i] == '"' {
			for i++; data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
			continue
		}
		start, isInteger := i, true
		for ; i < len(data) && isInNumber(data[i]); i++ {
			isInteger = isInteger && (data[i] == '-' || '0' <= data[i] && data[i] <= '9')
		}
		if !isInteger || i-start < minUnsafeDigits {
			continue
		}
		text := string(data[start:i])
		number, _ := strconv.ParseFloat(text, 64)
		if -maxSafeInteger <= number && number <= maxSafeInteger {
			continue
		}
		// A float such as 1e20 is also written as digits, so only the Go type can tell it from an integer.
		if strconv.FormatFloat(number, 'f', -1, 64) == text {
			if integers == nil {
				integers = &integerSet{texts: map[string]bool{}, visited: map[reference]bool{}}
				integers.collect(v)
			}
			if !integers.texts[text] {
				continue
			}
		}
		marked = append(append(marked, data[copied:i]...), exactIntegerMark...)
		copied = i
	}
	if marked == nil {
		return data
	}
	return append(marked, data[copied:]...)
}

func isInNumber(c byte) bool {
	return '0' <= c && c <= '9' || c == '-' || c == '+' || c == '.' || c == 'e' || c == 'E'
}

// integerSet holds the large integers in a Go value, as decimal text.
type integerSet struct {
	texts   map[string]bool
	visited map[reference]bool // A type that marshals itself can contain a cycle.
}

type reference struct {
	t       reflect.Type
	address uintptr
	length  int
}

func (s *integerSet) collect(v reflect.Value) {
	switch kind := v.Kind(); {
	case v.CanInt() && (v.Int() > maxSafeInteger || v.Int() < -maxSafeInteger):
		s.texts[strconv.FormatInt(v.Int(), 10)] = true
	case v.CanUint() && v.Uint() > maxSafeInteger:
		s.texts[strconv.FormatUint(v.Uint(), 10)] = true
	case kind == reflect.Interface:
		s.collect(v.Elem())
	case kind == reflect.Pointer && s.enter(v):
		s.collect(v.Elem())
	case kind == reflect.Array, kind == reflect.Slice && s.enter(v):
		for i := range v.Len() {
			s.collect(v.Index(i))
		}
	case kind == reflect.Map && s.enter(v):
		for entry := v.MapRange(); entry.Next(); {
			s.collect(entry.Value())
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
				s.collect(v.Field(i))
			}
		}
	}
}

// enter returns false if v has been visited.
func (s *integerSet) enter(v reflect.Value) bool {
	key := reference{t: v.Type(), address: v.Pointer()}
	if v.Kind() == reflect.Slice {
		key.length = v.Len()
	}
	isNew := !s.visited[key]
	s.visited[key] = true
	return isNew
}
