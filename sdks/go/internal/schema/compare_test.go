package schema

import (
	"encoding/json"
	"net/netip"
	"os"
	"reflect"
	"testing"
	"time"
)

func TestZeroValueVectors(t *testing.T) {
	var vectors map[string][]json.RawMessage
	data, err := os.ReadFile("../../../protocol/vectors/zero-values.json")
	if err != nil || json.Unmarshal(data, &vectors) != nil {
		t.Fatal("no vectors:", err)
	}
	s, _ := For(reflect.TypeFor[[]struct{}](), nil)
	for kind, values := range vectors {
		for _, value := range values {
			data := []byte(`[{"added":` + string(value) + `},{}]`)
			if isZero := kind == "zero"; (s.FindLoss(data) == nil) != isZero || s.Same(data, []byte(`[{},{}]`)) != isZero {
				t.Errorf("%s is not treated as %s", value, kind)
			}
		}
	}
}

func TestSameIgnoresOnlyZeroAndRemovedFields(t *testing.T) {
	type Limits struct{ CPU int }
	type app struct {
		_ struct{} `holdfast:"removed=Old"`
		Limits
		Inner   struct{ At time.Time }
		ID      int64  `json:",string"`
		Label   string `json:",string"`
		Name    string
		Pair    [2]int
		Address netip.Addr
		Bytes   []byte
		Flag    *bool
		Counts  map[string]int
		Parts   []*app
		ByName  map[string]app
		Extra   any
	}
	s, _ := For(reflect.TypeFor[app](), nil)
	zero, _ := json.Marshal(app{})
	for pair, want := range map[[2]string]bool{
		{string(zero), `{}`}:                                  true,
		{`{"Old":5,"Parts":[],"Counts":{}}`, `{}`}:            true,
		{`{"Parts":[{"CPU":0}]}`, `{"Parts":[{}]}`}:           true,
		{`{"ByName":{"a":{"CPU":0}}}`, `{"ByName":{"a":{}}}`}: true,
		{`{"ByName":{"a":{}}}`, `{"ByName":{}}`}:              false,
		{`{"Counts":{"a":0}}`, `{"Counts":{}}`}:               false,
		{`{"Counts":{"a":0}}`, `{}`}:                          false,
		{`{"Extra":{"a":0}}`, `{"Extra":{}}`}:                 false,
		{`{"Extra":0}`, `{}`}:                                 false,
		{`{"Flag":false}`, `{}`}:                              false,
		{`{"Name":"0"}`, `{}`}:                                false,
		{`{"ID":"1"}`, `{}`}:                                  false,
		{`{"Parts":[null]}`, `{}`}:                            false,
		{`{"CPU":1}`, `{"CPU":0}`}:                            false,
	} {
		if a, b := []byte(pair[0]), []byte(pair[1]); s.Same(a, b) != want || s.Same(b, a) != want {
			t.Errorf("%s and %s: want %t", a, b, want)
		}
	}
}

type textID [2]byte

func (textID) MarshalText() ([]byte, error) { return []byte("0000"), nil }
func (*textID) UnmarshalText([]byte) error  { return nil }

type jsonLevel int

func (jsonLevel) MarshalJSON() ([]byte, error) { return []byte(`""`), nil }
func (*jsonLevel) UnmarshalJSON([]byte) error  { return nil }

func TestSchemaStatesTheZeroValuesThatAreWritten(t *testing.T) {
	s, _ := For(reflect.TypeFor[struct {
		ID      textID    `json:",omitempty"`
		At      time.Time `json:",omitempty"`
		Omitted textID    `json:",omitzero"`
		Level   jsonLevel
		Name    string
	}](), nil)

	var rendered struct {
		Properties map[string]struct{ Default any }
	}
	if err := json.Unmarshal(s.Render(Validation), &rendered); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]any{"ID": "0000", "At": "0001-01-01T00:00:00Z", "Omitted": nil, "Level": "", "Name": nil} {
		if got := rendered.Properties[name].Default; got != want {
			t.Errorf("the default of %s is %#v, want %#v", name, got, want)
		}
	}
}
