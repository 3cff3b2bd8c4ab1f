package holdfast

import (
	"encoding/hex"
	"encoding/json"
	"slices"
	"testing"

	"holdfast/internal/encryption"
)

func TestEncryptionVectors(t *testing.T) {
	var vectors struct {
		Keys                         map[string]string
		Values, Readable, Unreadable []struct {
			Place                   json.RawMessage
			Key, Plain, Stored, Why string
		}
		Unencrypted []string
	}
	readVectors(t, "encryption.json", &vectors)
	if min(len(vectors.Values), len(vectors.Readable), len(vectors.Unreadable), len(vectors.Unencrypted)) == 0 {
		t.Fatal("a list of vectors is missing")
	}
	keyring := func(current string, acceptPlain ...PlainKind) *encryption.Keyring {
		keys := map[string][]byte{}
		for id, text := range vectors.Keys {
			keys[id], _ = hex.DecodeString(text)
		}
		k, err := NewKeyring(keys, current, acceptPlain...)
		if err != nil {
			t.Fatal(err)
		}
		return (*encryption.Keyring)(k)
	}
	keys := keyring("2026-11")
	placeOf := func(text json.RawMessage) encryption.Place { return parseVectorJSON[encryption.Place](t, string(text)) }

	for _, v := range slices.Concat(vectors.Values, vectors.Readable) {
		if plain, err := keys.Open([]byte(v.Stored), placeOf(v.Place)); err != nil || string(plain) != v.Plain {
			t.Errorf("%s decrypts to %q, %v; want %q", v.Stored, plain, err, v.Plain)
		}
	}
	for _, v := range vectors.Values {
		place := placeOf(v.Place)
		stored := keyring(v.Key).Seal([]byte(v.Plain), place)
		if (string(stored) == v.Stored) != (place.Kind == encryption.Input) || len(stored) != len(v.Stored) {
			t.Errorf("%s encrypts to %s; only an input must equal %s", v.Place, stored, v.Stored)
		}
		if plain, err := keys.Open(stored, place); err != nil || string(plain) != v.Plain {
			t.Errorf("%s decrypts to %q, %v; want %q", stored, plain, err, v.Plain)
		}
		if place.Kind == encryption.Input && v.Plain != "" {
			if stored, err := (*Keyring)(keyring(v.Key)).EncryptValue(json.RawMessage(v.Plain), string(v.Place)); string(stored) != v.Stored {
				t.Errorf("EncryptValue returns %s, %v; want %s", stored, err, v.Stored)
			}
		}
	}
	for _, v := range vectors.Unreadable {
		place := placeOf(v.Place)
		if plain, err := keyring("2026-11", PlainKind(place.Kind)).Open([]byte(v.Stored), place); !needsKey(err) {
			t.Errorf("%s: got %q, %v", v.Why, plain, err)
		}
	}
	for _, text := range vectors.Unencrypted {
		place := encryption.Place{Kind: encryption.Stream, Name: "a"}
		if _, err := keyring("2026-11", PlainInput).Open([]byte(text), place); !isUnencrypted(err) {
			t.Errorf("%q: got %v", text, err)
		}
		if plain, err := keyring("2026-11", PlainStream).Open([]byte(text), place); err != nil || string(plain) != text {
			t.Errorf("%q with PlainStream: got %q, %v", text, plain, err)
		}
	}
}
