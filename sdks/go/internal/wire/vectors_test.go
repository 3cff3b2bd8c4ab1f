package wire

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

type hexBytes []byte

func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.DecodeString(string(text))
	return err
}

type vector struct {
	Name, Type              string
	Code                    Type
	Session, CheckWord      uint32
	Header, Body, Canonical hexBytes
	Reason                  Reason
	Fields, Meta            map[string]any
}

func readVectors(t *testing.T) (v struct {
	CheckWord                                                                           struct{ Cases []vector }
	Messages, ConnectionFrames, Values, EquivalentBodies, InvalidBodies, InvalidHeaders []vector
}) {
	data, err := os.ReadFile("../../../protocol/vectors/frames.json")
	if err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&v); err != nil {
		t.Fatal(err)
	}
	if min(len(v.CheckWord.Cases), len(v.Messages), len(v.ConnectionFrames), len(v.Values),
		len(v.EquivalentBodies), len(v.InvalidBodies), len(v.InvalidHeaders)) == 0 {
		t.Fatal("a list of vectors is missing")
	}
	return v
}

// compareFields compares the scalar fields that have the same name in a vector and in a decoded message. A round
// trip alone would not notice two field numbers that are swapped.
func compareFields(t *testing.T, fields map[string]any, v reflect.Value) {
	for name, want := range fields {
		field := reflect.Indirect(v).FieldByNameFunc(func(n string) bool { return strings.EqualFold(n, name) })
		if field.Kind() == reflect.Struct && field.FieldByName("Set").IsValid() {
			field = field.FieldByName("Value")
		}
		inner, isMessage := want.(map[string]any)
		text, _ := want.(string)
		switch kind := reflect.Indirect(field).Kind(); {
		case isMessage && kind == reflect.Struct:
			compareFields(t, inner, field)
		case strings.Contains(text, "_") && kind != reflect.String: // the name of an enum value
		case name == "handler" && fields["hiddenHandler"] != nil:
			compareFields(t, map[string]any{name: fields["hiddenHandler"]}, v)
		case name == "handler" && fields["strictHandler"] != nil:
			compareFields(t, map[string]any{name: fields["strictHandler"]}, v)
		case kind == reflect.String || kind == reflect.Bool || kind == reflect.Uint32 || kind == reflect.Uint64:
			if fmt.Sprint(field) != fmt.Sprint(want) {
				t.Errorf("%s = %v, want %v", name, field, want)
			}
		}
	}
}

func TestFrameVectors(t *testing.T) {
	vectors := readVectors(t)
	for _, v := range vectors.CheckWord.Cases {
		if got := checkWord(v.Header); got != v.CheckWord {
			t.Errorf("the check word of %x is %d, want %d", v.Header, got, v.CheckWord)
		}
	}
	for _, v := range append(vectors.Messages, vectors.ConnectionFrames...) {
		t.Run(v.Name, func(t *testing.T) {
			want := append(v.Header, v.Body...)
			f, err := ReadFrame(bufio.NewReader(bytes.NewReader(want)), DefaultMaxBody)
			if err != nil || f.Type != v.Code || f.Type.String() != v.Type || f.Session != v.Session {
				t.Fatalf("read %v in session %d: %v", f.Type, f.Session, err)
			}
			got := f.Append(nil)
			if f.Type != TypePing && f.Type != TypePong {
				m, err := Decode(f.Type, f.Body)
				if err != nil {
					t.Fatal(err)
				}
				if command, ok := m.(*Command); ok {
					for _, part := range []any{command.Target, command.Stream, command.Range, command.Event} {
						if part := reflect.ValueOf(part); !part.IsZero() {
							compareFields(t, v.Fields, part)
							if reflect.Indirect(part).FieldByName("Key").IsValid() {
								delete(v.Fields, "key") // It is not Command.Key.
							}
						}
					}
				}
				compareFields(t, v.Fields, reflect.ValueOf(m))
				compareFields(t, v.Meta, reflect.ValueOf(m))
				if got, err = AppendFrame(nil, f.Session, m, DefaultMaxBody); err != nil {
					t.Fatal(err)
				}
			}
			if !bytes.Equal(got, want) {
				t.Errorf("encoded\n%x, want\n%x", got, want)
			}
		})
	}
	for _, v := range vectors.Values {
		if v.Type == "ListSlice" {
			continue // This SDK has no lists.
		}
		value, err := DecodeReceivedEvent(v.Body)
		compareFields(t, v.Fields, reflect.ValueOf(value))
		if got, _ := run(codec{}, value); err != nil || !bytes.Equal(got, v.Body) {
			t.Errorf("%s: %x, %v", v.Name, got, err)
		}
	}
	for _, v := range vectors.EquivalentBodies {
		if m, err := Decode(v.Code, v.Body); err != nil || !bytes.Equal(Append(nil, m), v.Canonical) {
			t.Errorf("%s: %+v, %v", v.Name, m, err)
		}
	}
	for _, v := range vectors.InvalidBodies {
		if _, err := Decode(v.Code, v.Body); reasonOf(err) != v.Reason {
			t.Errorf("%s: %v (%s), want %s", v.Name, err, reasonOf(err), v.Reason)
		}
	}
	for _, v := range vectors.InvalidHeaders {
		if _, err := ReadFrame(bufio.NewReader(bytes.NewReader(v.Header)), DefaultMaxBody); reasonOf(err) != v.Reason {
			t.Errorf("%s: %v, want %s", v.Name, err, v.Reason)
		}
	}
}
