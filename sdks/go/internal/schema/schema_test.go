package schema

import (
	"bytes"
	"encoding/json"
	"io"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

type (
	tree struct {
		Name     string
		Children []tree
		Next     *tree
	}
	forest   map[string]forest
	ping     struct{ Pong *pong }
	pong     struct{ Pings []*ping }
	selfOnly *selfOnly

	base struct {
		ID     int
		Shadow string
		Tie    bool
		Winner int `json:"Tagged"`
	}
	Other struct {
		Tie    string
		Tagged string
		Extra  string
	}
	embedding struct {
		base
		*Other
		Shadow float64
	}
	Loop struct {
		*Loop
		N int
	}
	Left    struct{ Other }
	Right   struct{ Other }
	diamond struct {
		Left
		Right
		Own bool
	}
	hidden struct{ n int }

	// level is encoded as text, although it is a byte.
	level uint8
	// annotated has only a marshaler, whose output does not follow the struct.
	annotated struct{ N int }
	// pointerText is encoded as text only if it is addressable.
	pointerText struct{ Text string }
)

func (l level) MarshalText() ([]byte, error)           { return []byte("level"), nil }
func (l *level) UnmarshalText([]byte) error            { return nil }
func (annotated) MarshalJSON() ([]byte, error)         { return []byte(`{"N":1,"kind":"annotated"}`), nil }
func (p *pointerText) MarshalText() ([]byte, error)    { return []byte(p.Text), nil }
func (p *pointerText) UnmarshalText(text []byte) error { p.Text = string(text); return nil }

func describe(t *testing.T, typ reflect.Type) *Schema {
	t.Helper()
	s, err := For(typ, nil)
	if err != nil {
		t.Fatalf("%s: %v", typ, err)
	}
	return s
}

func parse(t *testing.T, text []byte) (value any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return value
}

func TestRender(t *testing.T) {
	type tags struct {
		Renamed string   `json:"z"`
		Skipped chan int `json:"-"`
		//lint:ignore SA5008 encoding/json documents this tag for a field with the name "-".
		Dash   bool      `json:"-,"`
		Empty  string    `json:",omitempty"`
		Struct struct{}  `json:",omitempty"`
		Zero   time.Time `json:",omitzero"`
		Quoted *int64    `json:",string"`
	}
	const tagsProperties = `{"type":"object","properties":{"z":{"type":"string"},"-":{"type":"boolean"},"Empty":{"type":"string"},`
	for _, c := range []struct {
		value   any
		purpose Purpose
		want    string
	}{
		{int8(0), Input, `{"type":"integer","minimum":-128,"maximum":127}`},
		{uint64(0), Input, `{"type":"integer","minimum":0}`},
		{[]byte{}, Input, `{"type":["string","null"],"contentEncoding":"base64"}`},
		{[]level{}, Input, `{"type":["array","null"],"items":{"type":"string"}}`},
		{[2]bool{}, Input, `{"type":"array","minItems":2,"maxItems":2,"items":{"type":"boolean"}}`},
		{map[int]any{}, Input, `{"type":["object","null"],"additionalProperties":{}}`},
		{time.Time{}, Input, `{"type":"string","format":"date-time"}`},
		{time.Time{}, Validation, validatedTime},
		{netip.Addr{}, Input, `{"type":"string"}`},
		{&big.Int{}, Input, `{}`},
		{annotated{}, Input, `{}`},
		{tags{}, Validation, tagsProperties + `"Struct":{"type":"object","properties":{},"additionalProperties":false},"Zero":` + validatedTime + `,"Quoted":{"type":["string","null"],"x-holdfast-pointer":true}},"additionalProperties":false}`},
		{tags{}, Output, tagsProperties + `"Struct":{"type":"object","properties":{}},"Zero":{"type":"string","format":"date-time"},"Quoted":{"type":["string","null"]}},"required":["z","-","Struct","Quoted"]}`},
		{embedding{}, Output, `{"type":"object","properties":{"ID":{"type":"integer"},"Tagged":{"type":"integer"},"Extra":{"type":"string"},"Shadow":{"type":"number"}},"required":["ID","Tagged","Shadow"]}`},
		{forest{}, Input, `{"type":["object","null"],"additionalProperties":{"$ref":"#/$defs/type1"},"$defs":{"type1":{"type":["object","null"],"additionalProperties":{"$ref":"#/$defs/type1"}}}}`},
	} {
		if got := describe(t, reflect.TypeOf(c.value)).Render(c.purpose); string(got) != c.want {
			t.Errorf("%T:\n got %s\nwant %s", c.value, got, c.want)
		}
	}
}

func TestRejectsTypesThatLoseData(t *testing.T) {
	for _, value := range []any{
		make(chan int), func() {}, complex(1, 1), hidden{n: 1}, []*hidden{}, selfOnly(nil),
		struct{ hidden }{}, &sync.Mutex{}, struct{ Err error }{}, []io.Reader{}, struct{ *base }{},
		map[bool]int{}, map[string]big.Int{}, map[string]struct{ P pointerText }{},
	} {
		if _, err := For(reflect.TypeOf(value), nil); err == nil {
			t.Errorf("%T was accepted", value)
		}
	}
	_, err := For(reflect.TypeFor[struct{ Items []struct{ Done chan int } }](), nil)
	if err == nil || !strings.HasPrefix(err.Error(), "field Items: field Done: chan int") {
		t.Errorf("the error does not name the field: %v", err)
	}
}

func TestValidate(t *testing.T) {
	type order struct {
		Count int     `json:"count"`
		Note  *string `json:"note"`
		Pair  [2]int  `json:"pair"`
		Tree  *tree   `json:"tree"`
	}
	s := describe(t, reflect.TypeFor[order]())
	for text, want := range map[string]string{
		`{}`:                                   "valid",
		`{"note":null,"tree":{"Next":null}}`:   "valid",
		`null`:                                 "",
		`{"cuont":1,"zz":1}`:                   "cuont",
		`{"Count":1}`:                          "Count",
		`{"count":null}`:                       "count",
		`{"count":"1"}`:                        "count",
		`{"pair":[1,2,3]}`:                     "pair",
		`{"tree":{"Children":[{},{"Nam":1}]}}`: "tree/Children/1/Nam",
		`{"tree":{"Children":[null]}}`:         "tree/Children/0",
	} {
		got := "valid"
		if m := s.Validate(parse(t, []byte(text))); m != nil {
			got = strings.Join(m.Path, "/")
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

const validatedTime = `{"type":"string","format":"date-time","pattern":"` + timePattern + `"}`
