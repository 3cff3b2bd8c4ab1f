package holdfast

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

var testKey = base64.StdEncoding.EncodeToString([]byte("0123456789abcdef0123456789abcdef"))

func TestParseKeyring(t *testing.T) {
	keys, err := ParseKeyring(" new:" + testKey + ",\n old:" + testKey + "\n")
	if err != nil || fmt.Sprint(keys) != `Keyring(current: "new")` {
		t.Fatalf("got %v, %v", keys, err)
	}
	for _, text := range []string{
		"", testKey, "a:" + testKey + ",", ":" + testKey, "a b:" + testKey, "a:" + testKey[4:], "a:!" + testKey,
		"a:" + testKey + ",a:" + testKey, testKey + ":abcd", strings.TrimRight(testKey, "=") + ":abcd",
	} {
		if _, err := ParseKeyring(text); err == nil || strings.Contains(err.Error(), testKey[4:24]) {
			t.Errorf("%q: got the error %v, want one without the key", text, err)
		}
	}
	if _, err := ParseKeyring("a:"+testKey, "inputs"); err == nil {
		t.Error("an unknown kind was accepted")
	}
	if _, err := NewKeyring(map[string][]byte{"a": make([]byte, 32)}, "b"); err == nil {
		t.Error("an unknown current key was accepted")
	}
	for _, place := range []string{"", `{}`, `{"kind":"step","completion":1}`} {
		if _, err := keys.EncryptValue(1, place); err == nil {
			t.Errorf("the place %q was accepted", place)
		}
	}
}

func TestEncryptRequiresOneKeyring(t *testing.T) {
	keys, _ := ParseKeyring("a:" + testKey)
	handler := testWorkflow.Handle(func(Context, Void) (string, error) { return "", nil })
	for name, definitions := range map[string][]Definition{
		"nil": {Encrypt(nil)}, "zero": {Encrypt(&Keyring{})}, "twice": {Encrypt(keys), Encrypt(keys)},
	} {
		if _, err := NewEndpoint(append(definitions, handler)...); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}
