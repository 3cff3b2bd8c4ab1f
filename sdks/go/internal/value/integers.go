package value

import (
	"encoding/json"
	"math"
	"reflect"
	"regexp"
	"strconv"
)

const (
	// exactIntegerMark follows an integer that the TypeScript SDK must read as a bigint. It is whitespace, so every
	// other reader sees plain JSON.
	exactIntegerMark = "\t \t  \t"
	maxSafeInteger   = 1<<53 - 1
	minUnsafeDigits  = 16
)

// markIntegers marks the integers in data, the JSON of v, that a JavaScript number cannot hold, except those that a
// Go float wrote.
func markIntegers(data []byte, v reflect.Value) []byte {
	var (
		marked  []byte
		copied  int
		numbers *numberSet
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
			if numbers == nil {
				numbers = &numberSet{floats: map[string]bool{}, integers: map[string]bool{}, visited: map[reference]bool{}}
				numbers.collect(v, false)
			}
			if numbers.floats[text] && !numbers.integers[text] {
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

// numberSet holds the large numbers in a Go value, as decimal text. Digits that are in both sets count as an integer.
type numberSet struct {
	floats   map[string]bool
	integers map[string]bool
	visited  map[reference]bool // A type that marshals itself can contain a cycle.
}

type reference struct {
	t        reflect.Type
	address  uintptr
	length   int
	isHidden bool
}

var longDigits = regexp.MustCompile(`-?\d{16,}`)

// collect also searches hidden fields for floats, which a marshal method may write. It does not follow their maps and
// their pointers to structs, which other goroutines may be changing.
func (s *numberSet) collect(v reflect.Value, isHidden bool) {
	switch kind := v.Kind(); {
	case !v.IsValid():
	case v.CanFloat() && math.Abs(v.Float()) > maxSafeInteger:
		s.floats[strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits())] = true
	case isHidden && (v.CanInt() || v.CanUint() || kind == reflect.Map || kind == reflect.Pointer && v.Type().Elem().Kind() == reflect.Struct):
	case v.CanInt() && (v.Int() > maxSafeInteger || v.Int() < -maxSafeInteger):
		s.integers[strconv.FormatInt(v.Int(), 10)] = true
	case v.CanUint() && v.Uint() > maxSafeInteger:
		s.integers[strconv.FormatUint(v.Uint(), 10)] = true
	case v.Type() == reflect.TypeFor[json.Number]():
		s.integers[v.String()] = true
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		for _, text := range longDigits.FindAll(v.Bytes(), -1) {
			s.integers[string(text)] = true
		}
	case kind == reflect.Interface, kind == reflect.Pointer && s.enter(v, isHidden):
		s.collect(v.Elem(), isHidden)
	case kind == reflect.Array, kind == reflect.Slice && s.enter(v, isHidden):
		for i := range v.Len() {
			s.collect(v.Index(i), isHidden)
		}
	case kind == reflect.Map && s.enter(v, isHidden):
		for entry := v.MapRange(); entry.Next(); {
			s.collect(entry.Value(), isHidden)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			s.collect(v.Field(i), isHidden || !field.IsExported() && !field.Anonymous || field.Tag.Get("json") == "-")
		}
	}
}

// enter returns false if v has been visited.
func (s *numberSet) enter(v reflect.Value, isHidden bool) bool {
	key := reference{t: v.Type(), address: v.Pointer(), isHidden: isHidden}
	if v.Kind() == reflect.Slice {
		key.length = v.Len()
	}
	isNew := !s.visited[key]
	s.visited[key] = true
	return isNew
}
