package holdfast

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"holdfast/internal/value"
)

func parseVectorJSON[T any](t *testing.T, text string) (parsed T) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&parsed); err != nil {
		t.Fatal(err)
	}
	return parsed
}

func checkDecoding[T any](t *testing.T, encoded, plain string) {
	t.Helper()
	if got, err := value.Decode[T]([]byte(encoded)); err != nil || !reflect.DeepEqual(got, parseVectorJSON[T](t, plain)) {
		t.Errorf("%q decodes to %v, %v; want %s", encoded, got, err, plain)
	}
}

func checkBothDirections[T any](t *testing.T, encoded, plain string) {
	t.Helper()
	checkDecoding[T](t, encoded, plain)
	if got, err := value.Encode(parseVectorJSON[T](t, plain)); err != nil || string(got) != encoded {
		t.Errorf("%s encodes to %q, %v; want %q", plain, got, err, encoded)
	}
}

func checkNumberVector[T any](t *testing.T, encoded, decimal string) {
	t.Helper()
	checkBothDirections[T](t, encoded, decimal)
	checkBothDirections[map[string][]T](t, `{"a":[`+encoded+`]}`, `{"a":[`+decimal+`]}`)
}

func TestValueVectors(t *testing.T) {
	var vectors struct {
		Tagged, Escaped   []struct{ Encoded, Plain string }
		Ordinary, Invalid []string
		Numbers           []struct{ Type, Decimal, Encoded string }
	}
	readVectors(t, "values.json", &vectors)
	for _, vector := range vectors.Tagged {
		if vector.Plain != "" {
			checkDecoding[any](t, vector.Encoded, vector.Plain)
		} else if got, err := value.Decode[any]([]byte(vector.Encoded)); err == nil {
			t.Errorf("%s decodes to %v; want an error", vector.Encoded, got)
		}
	}
	for _, vector := range vectors.Escaped {
		checkBothDirections[any](t, vector.Encoded, vector.Plain)
	}
	for _, text := range vectors.Ordinary {
		checkBothDirections[any](t, text, text)
	}
	for _, text := range vectors.Invalid {
		checkDecoding[any](t, text, text)
	}
	for _, vector := range vectors.Numbers {
		switch {
		case vector.Type == "float":
			checkNumberVector[float64](t, vector.Encoded, vector.Decimal)
		case strings.HasPrefix(vector.Decimal, "-"):
			checkNumberVector[int64](t, vector.Encoded, vector.Decimal)
		default:
			checkNumberVector[uint64](t, vector.Encoded, vector.Decimal)
		}
	}
}
