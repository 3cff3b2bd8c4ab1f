package value

import (
	"encoding/json"
	"math"
	"math/big"
	"reflect"
	"testing"
	"time"
)

func expectDecoded[T any](t *testing.T, text string, want T) {
	t.Helper()
	for _, decode := range []func([]byte) (T, error){Decode[T], DecodeStrict[T]} {
		if got, err := decode([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %#v, %v; want %#v", text, got, err, want)
		}
	}
}

func expectRejected[T any](t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		for _, mode := range []Mode{Lenient, Recorded, Strict} {
			if got, err := DecodeAs[T]([]byte(text), mode); err == nil {
				t.Errorf("%q was decoded as the %T %[2]v in mode %d", text, got, mode)
			}
		}
	}
}

func expectEncoded(t *testing.T, v any, want string) {
	t.Helper()
	if got, err := Encode(v); err != nil || string(got) != want {
		t.Errorf("%#v: got %s, %v; want %s", v, got, err, want)
	}
}

func TestDecodesTaggedValues(t *testing.T) {
	expectDecoded(t, `{"$date":"2026-12-18T09:30:00.000Z"}`, time.Date(2026, 12, 18, 9, 30, 0, 0, time.UTC))
	expectDecoded(t, `{"$date":"2026-12-18"}`, time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC))
	expectDecoded(t, `{"$bigint":"18446744073709551615"}`, uint64(math.MaxUint64))
	expectDecoded(t, `[{"$bigint":"-007"},{"$bigint":"00"}]`, []int{-7, 0})
	expectDecoded(t, `{ "$bytes":"aGk="}`, []byte("hi"))
	expectDecoded(t, `{"$typed":["Int8Array","aGk="]}`, []byte("hi"))
	expectDecoded(t, `{"$map":[[1,{"$set":["a"]}],[{"$bigint":"2"},null]]}`, map[int64][]string{1: {"a"}, 2: nil})
	expectDecoded(t, `{"$map":[[true,1]]}`, [][2]any{{true, json.Number("1")}})
	expectDecoded(t, `{"$map":[[1,"a"],["1","b"]]}`, [][2]any{{json.Number("1"), "a"}, {"1", "b"}})
	expectDecoded(t, `{"$url":"https://example.com/"}`, "https://example.com/")
	expectDecoded(t, `{"$error":{"name":"E","message":"m"}}`, map[string]string{"name": "E", "message": "m"})
	expectDecoded(t, `[{"$undefined":true}]`, []*int{nil})
	expectDecoded(t, `{"N":{"$undefined":true}}`, struct{ N int }{})
	expectDecoded(t, `{"$undefined":true}`, (*int)(nil))
	expectDecoded(t, `{"$object":[["$date","2026-12-18"]]}`, map[string]string{"$date": "2026-12-18"})
	expectDecoded(t, `{"$set":{"paid":true}}`, map[string]map[string]bool{"$set": {"paid": true}})
	expectDecoded(t, `{"$date":"room 5"}`, map[string]string{"$date": "room 5"})
}

func TestIntegersStayExact(t *testing.T) {
	expectEncoded(t, []any{int64(math.MinInt64), uint64(math.MaxUint64)}, "[-9223372036854775808\t \t  \t,18446744073709551615\t \t  \t]")
	expectDecoded(t, `9007199254740993`, int64(9007199254740993))
	expectDecoded[any](t, `[9007199254740993,{"$bigint":"9007199254740995"}]`, []any{json.Number("9007199254740993"), json.Number("9007199254740995")})
	// big.Int has pointer methods, which apply only to an addressable value.
	expectEncoded(t, struct{ N big.Int }{*big.NewInt(5)}, `{"N":5}`)
}

func TestIntegerMayHaveAZeroFraction(t *testing.T) {
	type item struct {
		Count int
		Price float64
		Label string
	}
	expectDecoded(t, `1.0`, 1)
	expectDecoded(t, `{"Label":"\"v1.0 ","Price":1.05,"Count":-20.00}`, item{-20, 1.05, `"v1.0 `})
	if got, err := Decode[int]([]byte(`1.05`)); err == nil {
		t.Errorf("1.05 was decoded as %d", got)
	}
}

func TestEveryFormOfAnIntegerIsExact(t *testing.T) {
	expectDecoded(t, `[1e3, 1E+3 ,10e-1,-0.0250e3,0e99999999999,9.007199254740993e15,-9.223372036854775808e18]`,
		[]int64{1000, 1000, 1, -25, 0, 9007199254740993, math.MinInt64})
	expectDecoded(t, `[-0,1.8446744073709551615e19]`, []uint64{0, math.MaxUint64})
	expectRejected[int64](t, `1e-1`, `9.223372036854775808e18`, `1e2000000000`, `1e-99999999999`, `1.0000000000000000001`, `"1"`)
	type mixed struct {
		Count *int
		Other any
	}
	count := 100
	expectDecoded(t, `{"Other":1.0,"Count":1e2}`, mixed{&count, json.Number("1.0")})
	expectRejected[mixed](t, `1.0 "`, `{"Count":[1.0]}`)
}

type cyclic struct {
	ID   int64
	Self *cyclic
}

func (c cyclic) MarshalJSON() ([]byte, error) { return json.Marshal(c.ID) }

type optionalFloat struct{ value float64 }

func (o optionalFloat) MarshalJSON() ([]byte, error) { return json.Marshal(o.value) }

func TestMarksOnlyLargeIntegers(t *testing.T) {
	expectEncoded(t, []int64{1<<53 - 1, 1 << 53, -1 << 53}, "[9007199254740991,9007199254740992\t \t  \t,-9007199254740992\t \t  \t]")
	// These digits are also the shortest form of the float 2^60.
	expectEncoded(t, map[string]any{"id": &[]uint64{1152921504606847000}}, "{\"id\":[1152921504606847000\t \t  \t]}")
	expectEncoded(t, []any{float64(1 << 60), 1e20, optionalFloat{2e20}, float32(3e19), 1e21, true},
		`[1152921504606847000,100000000000000000000,200000000000000000000,30000000000000000000,1e+21,true]`)
	const id = "1234567890123456800" // Also the shortest form of a float.
	for _, v := range []any{json.RawMessage(id), json.Number(id), big.NewInt(1234567890123456800)} {
		expectEncoded(t, []any{v, 1e20}, "["+id+exactIntegerMark+",100000000000000000000]")
	}
	expectEncoded(t, []any{json.RawMessage(id), 1234567890123456800.0}, "["+id+exactIntegerMark+","+id+exactIntegerMark+"]")
	expectEncoded(t, json.RawMessage(`["\"9007199254740993\\",0.12345678901234567890,9007199254740993]`),
		`["\"9007199254740993\\",0.12345678901234567890,9007199254740993`+"\t \t  \t]")
	loop := &cyclic{ID: 1e18}
	loop.Self = loop
	expectEncoded(t, loop, "1000000000000000000\t \t  \t")
}

func TestDataThatLooksLikeATagSurvives(t *testing.T) {
	for _, text := range []string{
		`{"$bigint":"1"}`, `{"$set":[{"$undefined":true}]}`, `{"$object":[["$url","<a>"]]}`, `{"$map":[["a",{"$bytes":""}]]}`,
		`{"$error":{"message":"m","name":"E"}}`, `{"$number":"NaN"}`, `{"a":{"$date":null},"n":9007199254740993}`,
	} {
		data, err := Encode(json.RawMessage(text))
		if err != nil {
			t.Fatal(err)
		}
		expectDecoded(t, string(data), json.RawMessage(text))
	}
	expectEncoded(t, json.RawMessage(`{"z":"$5","$ref":"<a>"}`), `{"z":"$5","$ref":"<a>"}`)
}

func TestNoValue(t *testing.T) {
	expectEncoded(t, Void{}, "")
	expectEncoded(t, nil, "null")
	expectDecoded(t, `{"any":"thing"}`, Void{})
	expectDecoded(t, "", json.RawMessage(nil))
	expectDecoded(t, "", struct{}{})
	expectDecoded(t, "null", jsonText("null"))
	expectRejected[big.Int](t, "", `{"$undefined":true}`) // Its UnmarshalJSON ignores null.
	for _, text := range []string{"", "null", " null\n", `{"$undefined":true}`} {
		expectDecoded(t, text, Void{})
		expectDecoded(t, text, (*image)(nil))
		expectDecoded(t, text, (*textOnly)(nil))
		expectDecoded(t, text, []int(nil))
		expectDecoded(t, text, map[string]int(nil))
		expectDecoded[any](t, text, nil)
		expectRejected[int64](t, text)
		expectRejected[string](t, text)
		expectRejected[bool](t, text)
		expectRejected[image](t, text)
		expectRejected[time.Time](t, text)
		expectRejected[textOnly](t, text)
	}
}

type (
	jsonText string
	textOnly string
)

func (v *jsonText) UnmarshalJSON(data []byte) error { *v = jsonText(data); return nil }
func (v *textOnly) UnmarshalText(data []byte) error { *v = textOnly(data); return nil }

func TestNestedNull(t *testing.T) {
	expectRejected[image](t, `{"sha":null}`, `{"layers":[null]}`, `{"byName":{"a":null}}`, `{"other":1,"base":{"pair":[1,null]}}`)
	expectDecoded(t, `{"sha":"null","base":null,"layers":null,"extra":[null]}`, image{SHA: "null", Extra: []any{nil}})
	if _, err := Decode[image]([]byte(`{"other":[null],"pair":[1,2,3],"sha":"a","SHA":"b"}`)); err != nil {
		t.Errorf("a value that contains null cannot be read in part: %v", err)
	}
}

func TestQuotedNull(t *testing.T) {
	type account struct {
		ID     int64  `json:",string"`
		Parent *int64 `json:",string"`
		Name   string `json:",string"`
	}
	expectRejected[account](t, `{"ID":"null"}`)
	expectDecoded(t, `{"ID":"1","Parent":"null","Name":"\"null\""}`, account{ID: 1, Name: "null"})
}

func TestOnlyBytesKeepInvalidUTF8(t *testing.T) {
	expectEncoded(t, "a\xffb", "\"a\ufffdb\"")
	expectEncoded(t, []byte("a\xffb"), `"Yf9i"`)
}

func TestStoredValuesOutliveTheirType(t *testing.T) {
	type current struct{ Kept, Added int }
	stored := []byte(`{"Kept":1,"Removed":2}`)
	if got, err := Decode[current](stored); err != nil || got != (current{Kept: 1}) {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := DecodeStrict[current](stored); err == nil {
		t.Error("a new value with an unknown field was accepted")
	}
}

func TestRejectsInvalidValues(t *testing.T) {
	for _, text := range []string{`1 2`, `{`, ` `, `{"$number":"NaN"}`, `{"$bigint":"9223372036854775808"}`, `0.5`} {
		if got, err := Decode[int64]([]byte(text)); err == nil {
			t.Errorf("%q was decoded as %d", text, got)
		}
	}
	for _, v := range []any{math.NaN(), make(chan int), struct{ n int }{1}} {
		if data, err := Encode(v); err == nil {
			t.Errorf("%#v was encoded as %s", v, data)
		}
	}
}

func TestNestedInterfacesKeepEveryDigit(t *testing.T) {
	type node struct {
		Next   *node
		Values map[string][]any
	}
	decoded, err := Decode[[]node]([]byte(`[{"Next":{"Values":{"id":[9007199254740993]}}}]`))
	if err != nil || decoded[0].Next.Values["id"][0] != json.Number("9007199254740993") {
		t.Fatalf("got %+v, %v", decoded, err)
	}
}
