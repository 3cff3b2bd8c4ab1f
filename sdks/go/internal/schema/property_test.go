package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var leafTypes = []any{
	false, "", 0, int8(0), int32(0), int64(0), uint8(0), uint32(0), uint64(0), float32(0), 0.0, []byte{}, time.Time{},
	time.Second, json.Number(""), json.RawMessage{}, netip.Addr{}, &big.Int{}, []any{}, level(0), annotated{}, &pointerText{},
	tree{}, forest{}, ping{}, embedding{}, Loop{}, diamond{},
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomType(r *rand.Rand, depth int) reflect.Type {
	if depth == 0 {
		return reflect.TypeOf(pick(r, leafTypes...))
	}
	switch r.IntN(8) {
	case 0:
		return reflect.PointerTo(randomType(r, depth-1))
	case 1:
		return reflect.SliceOf(randomType(r, depth-1))
	case 2:
		return reflect.ArrayOf(r.IntN(3), randomType(r, depth-1))
	case 3:
		return reflect.MapOf(reflect.TypeOf(pick[any](r, "", 0, netip.Addr{})), randomType(r, depth-1))
	}
	return randomStruct(r, depth)
}

// randomStruct draws names from a small set, so that fields and embedded fields conflict.
func randomStruct(r *rand.Rand, depth int) reflect.Type {
	var fields []reflect.StructField
	for _, name := range []string{"A", "B", "C", "D"}[:r.IntN(5)] {
		tag := pick(r, "", "", "", "A", "B", "b", "-", "a b") + pick(r, "", "", ",", ",omitempty", ",omitzero", ",string", ",string,omitempty")
		f := reflect.StructField{Name: name, Type: randomType(r, r.IntN(depth)), Tag: reflect.StructTag(`json:"` + tag + `"`)}
		if depth > 1 && r.IntN(3) == 0 {
			f.Anonymous, f.Type = true, randomStruct(r, depth-1)
			if r.IntN(2) == 0 {
				f.Type = reflect.PointerTo(f.Type)
			}
		}
		fields = append(fields, f)
	}
	return reflect.StructOf(fields)
}

func fillRandomly(r *rand.Rand, v reflect.Value, depth int) {
	if depth == 0 || r.IntN(5) == 0 {
		return
	}
	for _, special := range []any{time.Unix(r.Int64N(1e9), 0), json.Number("1.5"), json.RawMessage(`[{}]`), netip.IPv6Loopback(), big.NewInt(7)} {
		if v.Type() == reflect.TypeOf(special) {
			v.Set(reflect.ValueOf(special))
			return
		}
	}
	switch {
	case v.CanInt():
		v.SetInt(int64(r.Uint64()))
	case v.CanUint():
		v.SetUint(r.Uint64())
	case v.CanFloat():
		v.SetFloat(r.NormFloat64())
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("text")
	case reflect.Interface:
		v.Set(reflect.ValueOf(pick[any](r, 1, "text", tree{})))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillRandomly(r, v.Elem(), depth-1)
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), r.IntN(3), 2))
		}
		for i := range v.Len() {
			fillRandomly(r, v.Index(i), depth-1)
		}
	case reflect.Map:
		key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillRandomly(r, key, 1)
		fillRandomly(r, elem, depth-1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, elem)
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fillRandomly(r, field, depth-1)
			}
		}
	}
}

// conforms interprets the rendered JSON Schema, independently of Schema.Validate.
func conforms(root, schema, value any) bool {
	number := func(v any) *big.Rat {
		n, _ := new(big.Rat).SetString(fmt.Sprint(v))
		return n
	}
	keywords := schema.(map[string]any)
	list, _ := value.([]any)
	members, isObject := value.(map[string]any)
	_, isNumber := value.(json.Number)
	_, isList := value.([]any)
	for keyword, argument := range keywords {
		ok := true
		switch keyword {
		case "$defs", "format", "contentEncoding", "additionalProperties", "default", "x-holdfast-pointer":
		case "$ref":
			ok = conforms(root, root.(map[string]any)["$defs"].(map[string]any)[strings.TrimPrefix(argument.(string), "#/$defs/")], value)
		case "anyOf":
			ok = slices.ContainsFunc(argument.([]any), func(each any) bool { return conforms(root, each, value) })
		case "type":
			types := strings.Fields(strings.Trim(fmt.Sprint(argument), "[]"))
			ok = slices.Contains(types, typeOf(value)) || isNumber && number(value).IsInt() && slices.Contains(types, "integer")
		case "pattern":
			text, isString := value.(string)
			ok = !isString || regexp.MustCompile(argument.(string)).MatchString(text)
		case "propertyNames":
			for name := range members {
				ok = ok && conforms(root, argument, name)
			}
		case "minimum":
			ok = !isNumber || number(value).Cmp(number(argument)) >= 0
		case "maximum":
			ok = !isNumber || number(value).Cmp(number(argument)) <= 0
		case "minItems":
			ok = !isList || number(len(list)).Cmp(number(argument)) >= 0
		case "maxItems":
			ok = !isList || number(len(list)).Cmp(number(argument)) <= 0
		case "items":
			ok = !slices.ContainsFunc(list, func(item any) bool { return !conforms(root, argument, item) })
		case "required":
			for _, name := range argument.([]any) {
				_, present := members[name.(string)]
				ok = ok && (present || !isObject)
			}
		case "properties":
		default:
			panic("unknown keyword " + keyword)
		}
		if !ok {
			return false
		}
	}
	properties, _ := keywords["properties"].(map[string]any)
	for name, member := range members {
		inner := properties[name]
		if inner == nil {
			inner = keywords["additionalProperties"]
		}
		if inner == false || inner != nil && !conforms(root, inner, member) {
			return false
		}
	}
	return true
}

// mutate replaces or adds one part of a parsed value.
func mutate(r *rand.Rand, value any) any {
	if list, _ := value.([]any); len(list) > 0 && r.IntN(4) > 0 {
		i := r.IntN(len(list))
		list[i] = mutate(r, list[i])
		return list
	}
	if members, ok := value.(map[string]any); ok && r.IntN(4) > 0 {
		name := pick(r, append(slices.Sorted(maps.Keys(members)), "a")...)
		members[name] = mutate(r, members[name])
		return members
	}
	return pick[any](r, nil, true, "1", json.Number("-1"), json.Number("0.5"), json.Number("5000000000"), []any{}, map[string]any{})
}

func TestSchemasAgreeWithEncodingJSON(t *testing.T) {
	accepted, rejected := 0, 0
	for seed := range uint64(1500) {
		r := rand.New(rand.NewPCG(seed, 0))
		typ := randomType(r, 3)
		s := describe(t, typ)
		pointer := reflect.New(typ)
		fillRandomly(r, pointer.Elem(), 6)
		text, err := json.Marshal(pointer.Interface())
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		value := parse(t, text)
		if m := s.Validate(value); m != nil {
			t.Fatalf("seed %d: %s is not a valid %s: %v", seed, text, typ, m)
		}
		if m := s.FindInvalidNull(text); m != nil {
			t.Fatalf("seed %d: %s cannot be read back as %s: %v", seed, text, typ, m)
		}
		for _, purpose := range []Purpose{Input, Validation, Output} {
			if rendered := parse(t, s.Render(purpose)); !conforms(rendered, rendered, value) {
				t.Fatalf("seed %d: %s of type %s does not conform to %s", seed, text, typ, s.Render(purpose))
			}
		}

		// The server must not reject a value that the handler would accept.
		value = mutate(r, value)
		text, _ = json.Marshal(value)
		if s.Validate(value) != nil || json.Unmarshal(text, reflect.New(typ).Interface()) != nil {
			rejected++
			continue
		}
		accepted++
		if rendered := parse(t, s.Render(Validation)); !conforms(rendered, rendered, value) {
			t.Fatalf("seed %d: the handler accepts %s as %s, but %s rejects it", seed, text, typ, s.Render(Validation))
		}
	}
	if accepted < 100 || rejected < 100 {
		t.Errorf("the mutations are one-sided: %d accepted, %d rejected", accepted, rejected)
	}
}
