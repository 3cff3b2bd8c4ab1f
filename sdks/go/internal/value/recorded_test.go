package value

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"holdfast/internal/schema"
)

type formerFields struct {
	_ struct{} `holdfast:"removed=owner"`
}

type image struct {
	_ struct{} `holdfast:"removed=size,labels"`
	formerFields
	Pair   [2]int           `json:"pair,omitzero"`
	SHA    string           `json:"sha"`
	Layers []image          `json:"layers,omitempty"`
	ByName map[string]image `json:"byName,omitempty"`
	Base   *image           `json:"base,omitempty"`
	Extra  any              `json:"extra,omitempty"`
	At     time.Time        `json:"at,omitzero"`
}

// Only reflection reads the embedded struct, which staticcheck would report as unused.
var _ = image{}.formerFields

func TestRecordedDropsNothing(t *testing.T) {
	const all = `"layers":[],"byName":{},"base":null,"extra":1,"at":"2030-01-01T00:00:00Z"`
	for data, wantPath := range map[string]string{ // "-" if the value decodes
		`{"digest":"a"}`:                           "",
		` { "base" : { "digest" : [ 0 ] } } `:      "base",
		`{"layers":[{"sha":"]}\""},{"digest":1}]}`: "layers/1",
		`{"byName":{"a":{},"b":{"digest":"a"}}}`:   "byName/b",
		`{"digest":{"$bigint":"1"}}`:               "",
		`{}`:                                       "-",
		`{"base":null}`:                            "-",
		`{"sha":"a"}`:                              "-",
		`{"SHA":"a"}`:                              "-",
		`{"\u0073ha":"a"}`:                         "-",
		`{"digest":null}`:                          "-",
		`{"digest":{"$undefined":true}}`:           "-",
		`{"extra":{"digest":[{"a":"}"}]}}`:         "-",
		`{"digest":"a","sha":"a",` + all + `}`:     "",
		`{"sha":"a","parent":{"sha":"b"}}`:         "",
		`{"sha":"a","signed":false}`:               "-",
		`{"sha":"a","signed":true}`:                "",
		`{"sha":"a","SHA":"b"}`:                    "",
		`{"pair":[1,2,3]}`:                         "pair",
		`{"pair":[1,2]}`:                           "-",
		`{"size":1,"labels":{"a":[1]},"owner":2}`:  "-",
		`{"base":{"size":1}}`:                      "-",
		`{"size":1,"digest":"a"}`:                  "",
	} {
		if _, err := Decode[image]([]byte(data)); err != nil {
			t.Errorf("%s is rejected in the lenient mode: %v", data, err)
		}
		_, err := DecodeAs[image]([]byte(data), Recorded)
		path := "-"
		if mismatch := (*schema.Mismatch)(nil); errors.As(err, &mismatch) {
			path = strings.Join(mismatch.Path, "/")
		}
		if path != wantPath || (err == nil) != (wantPath == "-") {
			t.Errorf("%s: error = %v, want one at %q", data, err, wantPath)
		}
	}
}

func TestRecordedRejectsAShortenedArray(t *testing.T) {
	if got, err := DecodeAs[[1]int]([]byte(`[1,2]`), Recorded); err == nil {
		t.Errorf("the value was decoded as %v", got)
	}
}

// The replay would otherwise pause on an input that the first attempt has accepted.
func TestRepeatedFieldIsNotValidInput(t *testing.T) {
	if _, err := DecodeStrict[image]([]byte(`{"sha":"a","sha":"b"}`)); err == nil {
		t.Error("a new value with a repeated field was accepted")
	}
}

func TestRemovedFieldIsValidInput(t *testing.T) {
	if _, err := DecodeStrict[image]([]byte(`{"size":1}`)); err != nil {
		t.Error(err)
	}
}

func TestRecordedAcceptsWhatTheTypeWrote(t *testing.T) {
	data, err := Encode(image{Layers: []image{{Extra: int64(1) << 60}, {SHA: `\"{`}}, ByName: map[string]image{"\n": {}}, Base: &image{}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := DecodeAs[image](data, Recorded); err != nil {
		t.Error(err)
	}
	s, _ := schema.For(reflect.TypeFor[image](), nil)
	data = []byte(`{"sha":"a","base":{"sha":"b"},"layers":[{"sha":"c"}]}`)
	if allocations := testing.AllocsPerRun(10, func() { _ = s.FindLoss(data) }); allocations != 0 {
		t.Errorf("the scan allocates %v times", allocations)
	}
}
