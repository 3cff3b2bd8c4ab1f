package value

import (
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

type price struct {
	Currency string
	cents    int
}

func init() {
	Register(Codec{
		Type: reflect.TypeFor[*price](),
		Marshal: func(v any) ([]byte, error) {
			return json.Marshal([]any{v.(*price).Currency, v.(*price).cents})
		},
		Unmarshal: func(data []byte, v any) error {
			return json.Unmarshal(data, &[]any{&v.(*price).Currency, &v.(*price).cents})
		},
	})
}

func expectStoredAs[T any](t *testing.T, v T, text string) {
	t.Helper()
	expectEncoded(t, v, text)
	expectDecoded(t, text, v)
}

func TestNestedCodecAppliesOnlyIfThePlainFormLosesData(t *testing.T) {
	type cart struct {
		Next   *cart          `json:",omitempty"`
		Prices map[int]*price `json:",omitempty"`
	}
	expectStoredAs(t, &price{"EUR", 5}, `["EUR",5]`)
	expectStoredAs(t, []price{{"EUR", 0}, {"EUR", 5}}, `[{"Currency":"EUR"},["$codec",["EUR",5]]]`)
	expectStoredAs(t, cart{Next: &cart{Prices: map[int]*price{1: {"EUR", 5}, 2: nil}}}, `{"Next":{"Prices":{"1":["$codec",["EUR",5]],"2":null}}}`)
	expectStoredAs(t, map[string]price{"$codec": {"EUR", 0}}, `{"$codec":{"Currency":"EUR"}}`)
	expectStoredAs(t, []any{"$codec", "text"}, `["$codec","text"]`)
	expectDecoded(t, ` [ [ "\u0024codec" , ["EUR",{"$bigint":"5"}] ] ] `, []price{{"EUR", 5}})
	expectRejected[[]price](t, `[["EUR",5]]`, `[["$codec",1]]`, `[["$codec"]]`, `[[]]`, `[null]`, `[["$codec",`)
	if _, err := DecodeAs[[]price]([]byte(`[["$codec",["EUR",5],"USD"]]`), Recorded); err == nil {
		t.Error("a wrapper with a third item was accepted")
	}
	loop := &cart{}
	loop.Next = loop
	if _, err := Encode(loop); err == nil {
		t.Error("a cycle was encoded")
	}
}

func TestReaderWithoutTheCodecRejectsAWrappedValue(t *testing.T) {
	data, _ := Encode([]price{{"EUR", 5}})
	if got, err := Decode[[]struct{ Currency string }](data); err == nil {
		t.Errorf("%s was read as %+v", data, got)
	}
}

func TestInterfaceFieldIsStoredOnlyIfNil(t *testing.T) {
	type output struct {
		Name     string
		Document fmt.Stringer
		Item     map[string]fmt.Stringer `json:",omitempty"`
	}
	expectStoredAs(t, []*output{{Name: "a"}}, `[{"Name":"a","Document":null}]`)
	expectRejected[output](t, `{"Document":{}}`, `{"Item":{"a":1}}`)
	for field, v := range map[string]output{"Document": {Document: time.Second}, "Item": {Item: map[string]fmt.Stringer{"a": time.Second}}} {
		if _, err := Encode(v); !strings.Contains(fmt.Sprint(err), "value.output."+field+" is set") {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

func TestReplayComparesConvertedValues(t *testing.T) {
	type order struct {
		Total price
		Link  url.URL
		Raw   json.RawMessage
	}
	const plain, wrapped = `{"Total":{"Currency":"EUR"}}`, `{"Total":["$codec",["EUR",5]]}`
	for pair, want := range map[[2]string]bool{
		{plain, wrapped}: true, // Release 0.5 recorded only the plain form.
		{wrapped, plain}: false,
		{plain, `{"Total":["$codec",["USD",5]]}`}:             false,
		{wrapped, `{"Total":["$codec",["EUR",6]]}`}:           false,
		{wrapped, `{"Link":"","Total":["$codec",["EUR",5]]}`}: true,
		{`{}`, wrapped}:         false,
		{`{}`, `{"Link":"/a"}`}: false,
		{`{"Raw":1234567890123456800}`, `{"Raw":1234567890123456800` + exactIntegerMark + `}`}: true,
	} {
		if Same(reflect.TypeFor[order](), []byte(pair[0]), []byte(pair[1])) != want {
			t.Errorf("%s: want %v", pair, want)
		}
	}
}

func TestURLKeepsItsCredentials(t *testing.T) {
	const text = "postgres://ada:p%40ss%2F@db.example:5432/a%2Fb?x=1&y=2#top"
	link, _ := url.Parse(text)
	expectStoredAs(t, link, `"`+text+`"`)
	expectStoredAs(t, map[string]url.URL{"a": *link, "b": {}}, `{"a":"`+text+`","b":""}`)
	expectDecoded(t, `{"$url":"`+text+`"}`, link)
	type target struct{ *url.URL }
	data, _ := Encode(target{link})
	expectDecoded(t, string(data), target{link})

	_, encodeErr := Encode(url.URL{User: url.UserPassword("ada", "secret"), Host: "a:b"})
	_, decodeErr := Decode[url.URL]([]byte(`"//ada:secret@a:b"`))
	if encodeErr == nil || decodeErr == nil || strings.Contains(fmt.Sprint(encodeErr, decodeErr), "secret") {
		t.Errorf("an invalid URL gives %v and %v", encodeErr, decodeErr)
	}
}

type (
	Metadata struct{ id int }
	upload   struct {
		Metadata
		sync.Mutex
		Parts   map[string][]*Metadata
		Skipped Metadata `json:"-"`
		Extra   any
	}
	labeledTime struct {
		time.Time
		Label string
	}
	storedLabel labeledTime
)

func (s storedLabel) MarshalJSON() ([]byte, error)     { return json.Marshal(s.Label) }
func (s *storedLabel) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &s.Label) }

type (
	Expiry time.Time
	lease  struct {
		Expiry
		Owner string
	}
)

func TestRejectsFieldWhoseTypeHasLostItsMethods(t *testing.T) {
	for _, v := range []any{
		struct{ At Expiry }{}, struct{ At *Expiry }{}, struct{ At []Expiry }{},
		struct{ At map[string][1]*Expiry }{}, struct{ At struct{ Expiry } }{},
	} {
		if _, err := Encode(v); !strings.Contains(fmt.Sprint(err), "lacks the methods") {
			t.Errorf("%T: got %v", v, err)
		}
	}
}

func TestCodecRestoresTypeThatHasLostItsMethods(t *testing.T) {
	type deadline time.Time
	Register(Codec{
		Type:      reflect.TypeFor[*deadline](),
		Marshal:   func(v any) ([]byte, error) { return (*time.Time)(v.(*deadline)).MarshalJSON() },
		Unmarshal: func(data []byte, v any) error { return (*time.Time)(v.(*deadline)).UnmarshalJSON(data) },
	})
	expectStoredAs(t, struct{ At deadline }{deadline(time.Unix(1, 0).UTC())}, `{"At":["$codec","1970-01-01T00:00:01Z"]}`)
}

func TestWrappedValueFollowsTheTagRules(t *testing.T) {
	type update struct{ operators map[string][]int64 }
	Register(Codec{
		Type:      reflect.TypeFor[*update](),
		Marshal:   func(v any) ([]byte, error) { return json.Marshal(v.(*update).operators) },
		Unmarshal: func(data []byte, v any) error { return json.Unmarshal(data, &v.(*update).operators) },
	})
	expectStoredAs(t, []update{{map[string][]int64{"$set": {1<<53 + 1}}}},
		`[["$codec",{"$object":[["$set",[9007199254740993`+exactIntegerMark+`]]]}]]`)
}

func TestReportsDroppedFieldsThatAreSet(t *testing.T) {
	locked := &upload{Skipped: Metadata{1}, Parts: map[string][]*Metadata{"a": {nil, {}}}}
	locked.Lock()
	for i, c := range []struct {
		value any
		want  string
	}{
		{locked, ""},
		{&upload{Metadata: Metadata{1}, Parts: map[string][]*Metadata{"a": {{1}, {id: 2}}}}, "value.upload.Metadata value.upload.Parts"},
		{&upload{Extra: map[string]any{"a": []any{Metadata{1}}}}, "value.upload.Extra"},
		{[]any{&url.URL{User: url.User("ada")}}, "url.URL.User"},
		{[]any{Expiry(time.Unix(1, 0))}, "value.Expiry"},
		{lease{Expiry: Expiry(time.Unix(1, 0))}, "value.lease.Expiry"}, // Release 0.5 accepted this type.
		{&struct{ Generic atomic.Pointer[price] }{}, ""},
		{struct{ Unnamed struct{ id int } }{}, ""},
		{[]price{{"EUR", 5}}, ""},
		{labeledTime{Time: time.Unix(1, 0)}, ""},
		{[]labeledTime{{Label: "due"}}, "value.labeledTime.Label"},
		{storedLabel{Label: "due"}, ""},
	} {
		var got []string
		if _, err := EncodeReporting(c.value, func(field string) { got = append(got, field) }); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("case %d: got %q, %v; want %q", i, got, err, c.want)
		}
	}
}
