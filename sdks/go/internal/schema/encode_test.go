package schema

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"
)

// forceTraversal makes Encode and Decode visit every container, as if each held a URL.
func forceTraversal(s *Schema) {
	if s == nil || s.converts || s.ref == nil && s.jsonType != "object" && s.jsonType != "array" {
		return
	}
	s.converts = true
	forceTraversal(s.ref)
	forceTraversal(s.elem)
	for _, p := range s.properties {
		forceTraversal(p.schema)
	}
}

func TestTraversalAgreesWithEncodingJSON(t *testing.T) {
	for seed := range uint64(1500) {
		r := rand.New(rand.NewPCG(seed, 1))
		typ := randomType(r, 3)
		s, source := describe(t, typ), reflect.New(typ)
		forceTraversal(s)
		fillRandomly(r, source.Elem(), 6)
		text, _ := Marshal(source.Interface())
		if got, err := s.Encode(source.Elem()); err != nil || !bytes.Equal(got, text) {
			t.Fatalf("seed %d: got %s, %v; want %s", seed, got, err, text)
		}
		if dropped := s.DroppedFields(source.Elem()); dropped != nil {
			t.Fatalf("seed %d: %s are reported as dropped", seed, dropped)
		}
		mutated, _ := Marshal(mutate(r, parse(t, text)))
		for _, data := range [][]byte{text, mutated, text[1:]} {
			got, want := reflect.New(typ).Interface(), reflect.New(typ).Interface()
			err, wantErr := s.Decode(data, got, false), Unmarshal(data, want)
			if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: %s as %s: got %v, %v; want %v, %v", seed, data, typ, got, err, want, wantErr)
			}
		}
	}
}
