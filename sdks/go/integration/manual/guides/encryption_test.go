package guides

import (
	"encoding/base64"
	"testing"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

func TestEncryption(t *testing.T) {
	greet := greetRef.Handle(func(_ hf.Context, name string) (string, error) { return "Hello, " + name, nil })
	t.Setenv("ENCRYPTION_KEYS", "")
	if _, err := newEncryptedEndpoint(greet); err == nil {
		t.Error("the endpoint started without keys")
	}
	text := "2026-11:" + base64.StdEncoding.EncodeToString(make([]byte, 32))
	t.Setenv("ENCRYPTION_KEYS", text)
	if _, err := newEncryptedEndpoint(greet); err != nil {
		t.Fatal(err)
	}
	keys, _ := hf.ParseKeyring(text)
	client, err := newEncryptedClient(hftest.Start(t, hf.Encrypt(keys), greet).IngressURL, keys)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ingress.Service(client, greetRef).Call(t.Context(), "Ada"); got != "Hello, Ada" {
		t.Errorf("got %q, %v", got, err)
	}
}
