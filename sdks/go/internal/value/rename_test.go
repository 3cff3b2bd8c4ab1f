package value

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"holdfast/internal/schema"
)

type image struct {
	SHA    string           `json:"sha"`
	Layers []image          `json:"layers,omitempty"`
	ByName map[string]image `json:"byName,omitempty"`
	Base   *image           `json:"base,omitempty"`
	Extra  any              `json:"extra,omitempty"`
	At     time.Time        `json:"at,omitzero"`
}

func TestRecordedRejectsPossibleRenames(t *testing.T) {
	const all = `"layers":[],"byName":{},"base":null,"extra":1,"at":"2030-01-01T00:00:00Z"`
	for data, wantPath := range map[string]string{ // "-" if the value decodes
		`{"digest":"a"}`:                           "",
		` { "base" : { "digest" : [ ] } } `:        "base",
		`{"layers":[{"sha":"]}\""},{"digest":0}]}`: "layers/1",
		`{"byName":{"a":{},"b":{"digest":"a"}}}`:   "byName/b",
		`{"digest":{"$bigint":"1"}}`:               "",
		`{}`:                                       "-",
		`null`:                                     "-",
		`{"sha":"a"}`:                              "-",
		`{"SHA":"a"}`:                              "-",
		`{"\u0073ha":"a"}`:                         "-",
		`{"digest":null}`:                          "-",
		`{"digest":{"$undefined":true}}`:           "-",
		`{"extra":{"digest":[{"a":"}"}]}}`:         "-",
		`{"digest":"a","sha":"a",` + all + `}`:     "-",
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

// After a rollback, unchanged code reads the state of a release that has added a field.
func TestRecordedAcceptsAnAddedFieldWithOmittedOnes(t *testing.T) {
	type extendedImage struct {
		image
		Size int `json:"size"`
	}
	data, err := Encode(extendedImage{image{SHA: "a"}, 1})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := DecodeAs[image](data, Recorded); err != nil || got.SHA != "a" {
		t.Errorf("%s was decoded as %+v, %v", data, got, err)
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
	s, _ := schema.For(reflect.TypeFor[image]())
	data = []byte(`{"sha":"a","base":{"sha":"b"},"layers":[{"sha":"c"}]}`)
	if allocations := testing.AllocsPerRun(10, func() { _ = s.FindRename(data) }); allocations != 0 {
		t.Errorf("the scan allocates %v times", allocations)
	}
}
