package value

import (
	"bytes"
	"fmt"
	"math"
	"testing"
)

// Defined types take the general path, so they are the reference for the predeclared ones.
type (
	definedBool   bool
	definedInt    int
	definedInt64  int64
	definedString string
)

func FuzzScalarsMatchTheGeneralPath(f *testing.F) {
	for _, text := range []string{
		"", "true", "false", "True", "null", "0", "-0", "-7", "+1", "01", "1.0", "1e2", "1_0", " 1", "-", "4294967296",
		"9223372036854775807", "9223372036854775808", "-9223372036854775808", `{"$bigint":"1"}`,
		`"`, `a"b`, `a\n`, `\`, "a\n", "<&>", "$date", "é", "\u2028", "\x7f", "\xff",
	} {
		f.Add(text, int64(len(text)))
		f.Add(`"`+text+`"`, int64(-len(text)))
	}
	for _, n := range []int64{maxSafeInteger, maxSafeInteger + 1, math.MaxInt64} {
		f.Add("", n)
		f.Add("", -n)
	}
	f.Fuzz(func(t *testing.T, text string, n int64) {
		compareScalars(t, text, n > 0, definedBool(n > 0))
		compareScalars(t, text, int(n), definedInt(n))
		compareScalars(t, text, n, definedInt64(n))
		compareScalars(t, text, text, definedString(text))
	})
}

func compareScalars[T, Defined any](t *testing.T, data string, v T, defined Defined) {
	got, err := Encode(v)
	if want, wantErr := Encode(defined); !bytes.Equal(got, want) || (err == nil) != (wantErr == nil) {
		t.Errorf("encoding %#v: got %q, %v; want %q, %v", v, got, err, want, wantErr)
	}
	for _, mode := range []Mode{Lenient, Recorded, Strict} {
		got, err := DecodeAs[T]([]byte(data), mode)
		want, wantErr := DecodeAs[Defined]([]byte(data), mode)
		if fmt.Sprint(got) != fmt.Sprint(want) || (err == nil) != (wantErr == nil) {
			t.Errorf("decoding %q as %T in mode %d: got %v, %v; want %v, %v", data, v, mode, got, err, want, wantErr)
		}
	}
}
