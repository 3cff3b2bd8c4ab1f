package schema

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestValidationOfBytesAndIntegerKeysAgreesWithDecoder(t *testing.T) {
	type input struct {
		Bytes []byte         `json:"bytes"`
		M     map[int]string `json:"m"`
	}
	s, err := For(reflect.TypeFor[input](), nil)
	var root any
	if err != nil || json.Unmarshal(s.Render(Validation), &root) != nil {
		t.Fatal("no schema:", err)
	}
	for _, text := range []string{
		`{"bytes":"!!"}`, `{"bytes":"-_-_"}`, `{"bytes":"YQ==YQ=="}`, `{"bytes":""}`, `{"bytes":"+/+/"}`, `{"bytes":"Y\r\nQ=\n=\n"}`,
		`{"m":{"x":"y"}}`, `{"m":{"":"y"}}`, `{"m":{"1.5":"y"}}`, `{"m":{"-1":"y","+2":"y","007":"y"}}`,
	} {
		var value any
		_ = json.Unmarshal([]byte(text), &value)
		if err := json.Unmarshal([]byte(text), new(input)); conforms(root, root, value) != (err == nil) {
			t.Errorf("%s: the schema disagrees with the decoder, whose error is %v", text, err)
		}
	}
}
