package value

import (
	"encoding/json/jsontext"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

// namedAddress has its own MarshalText, and the AppendText of its address.
type namedAddress struct {
	netip.Addr
	Name string
}

func (a namedAddress) MarshalText() ([]byte, error) { return []byte(a.Name + "@" + a.String()), nil }

func (a *namedAddress) UnmarshalText(text []byte) error {
	name, address, _ := strings.Cut(string(text), "@")
	a.Name = name
	return a.Addr.UnmarshalText([]byte(address))
}

// streamedCount has only the streaming methods.
type streamedCount struct{ Count int64 }

func (c streamedCount) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return encoder.WriteToken(jsontext.Int(c.Count))
}

func (c *streamedCount) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	text, err := decoder.ReadValue()
	if err == nil {
		c.Count, err = Decode[int64](text)
	}
	return err
}

func checkStoredForm[T any](t *testing.T, v T, want string) {
	t.Helper()
	if data, err := Encode(v); err != nil || string(data) != want {
		t.Errorf("%T is encoded as %s, %v; want %s", v, data, err, want)
	}
	for _, mode := range []Mode{Lenient, Recorded, Strict} {
		if got, err := DecodeAs[T]([]byte(want), mode); err != nil || !reflect.DeepEqual(got, v) {
			t.Errorf("%s is decoded in mode %d as %v, %v; want %v", want, mode, got, err, v)
		}
	}
}

// The expected texts are those of Go 1.26.
func TestStoredFormsDoNotDependOnTheGoRelease(t *testing.T) {
	type Price struct {
		Amount int `json:"€"`
	}
	checkStoredForm(t, Price{1}, `{"Amount":1}`)
	checkStoredForm(t, []struct{ *Price }{{&Price{1}}}, `[{"Amount":1}]`)
	checkStoredForm(t, struct {
		Extra map[string]int `json:",embed"`
	}{map[string]int{"a": 1}}, `{"Extra":{"a":1}}`)
	checkStoredForm(t, struct {
		At time.Time `json:"at,format:unix"`
	}{}, `{"at":"0001-01-01T00:00:00Z"}`)

	address := namedAddress{netip.MustParseAddr("192.0.2.1"), "web"}
	checkStoredForm(t, address, `"web@192.0.2.1"`)
	checkStoredForm(t, []*namedAddress{&address, nil}, `["web@192.0.2.1",null]`)
	checkStoredForm(t, map[namedAddress]namedAddress{address: address}, `{"web@192.0.2.1":"web@192.0.2.1"}`)
}

func TestEscapesOfAnotherGoReleaseGiveTheSameValue(t *testing.T) {
	data, _ := Encode("a\xff")
	if !Same(reflect.TypeFor[string](), []byte(`"a\ufffd"`), data) {
		t.Errorf("%s differs from the text of Go 1.26", data)
	}
}

func TestStreamingJSONMethods(t *testing.T) {
	checkStoredForm(t, map[string]streamedCount{"a": {3}}, `{"a":3}`)
}
