// Package encryption implements the format of TypeScript's aesGcmCodec, which docs/reference/protocol.md defines. A
// stored value is the JSON array ["$encrypted","v1",KEY_ID,BASE64]. An output also has the place of its writer.
package encryption

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"unicode/utf16"

	"holdfast/internal/value"
)

const (
	tag, version = "$encrypted", "v1"
	keyBytes     = 32
	nonceBytes   = 12
)

var keyIDPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// A Keyring is immutable. A nil Keyring leaves values unchanged.
type Keyring struct {
	ciphers     map[string]cipher.AEAD
	current     string
	nonceKey    *[]byte // a pointer, so that fmt does not print it
	acceptPlain []string
}

// New validates the keys. Its errors never contain a key, or an ID that may be a misplaced key.
func New(keys map[string][]byte, current string, acceptPlain []string) (*Keyring, error) {
	k := &Keyring{ciphers: map[string]cipher.AEAD{}, current: current, acceptPlain: acceptPlain}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		if !keyIDPattern.MatchString(id) {
			return nil, errors.New(`a key ID is invalid; use up to 64 letters, digits, ".", "_" and "-"`)
		}
		if len(keys[id]) != keyBytes {
			return nil, fmt.Errorf("the key %.16q has %d bytes; use %d random bytes", id, len(keys[id]), keyBytes)
		}
		block, err := aes.NewCipher(keys[id])
		if err == nil {
			k.ciphers[id], err = cipher.NewGCM(block)
		}
		if err != nil {
			return nil, err
		}
	}
	if k.ciphers[current] == nil {
		return nil, fmt.Errorf("the current key %.16q is not one of the keys", current)
	}
	for _, kind := range acceptPlain {
		if !IsKind(kind) {
			return nil, fmt.Errorf("%q is not a kind of value; use a constant such as PlainInput", kind)
		}
	}
	mac := hmac.New(sha256.New, keys[current])
	mac.Write([]byte("nonce of inputs"))
	nonceKey := mac.Sum(nil)
	k.nonceKey = &nonceKey
	return k, nil
}

// IsValid is false for a nil or zero Keyring.
func (k *Keyring) IsValid() bool { return k != nil && k.current != "" }

// Current returns the ID of the key that encrypts.
func (k *Keyring) Current() string { return k.current }

// Seal encrypts an encoded value with the current key.
func (k *Keyring) Seal(plain []byte, place Place) []byte {
	if k == nil {
		return plain
	}
	return k.seal(plain, place)
}

func (k *Keyring) seal(plain []byte, place Place) []byte {
	where, aead := place.encode(), k.ciphers[k.current]
	nonce := make([]byte, nonceBytes, nonceBytes+len(plain)+aead.Overhead())
	if place.Kind == Input {
		// The server compares the inputs of calls with the same idempotency key. A derived nonce repeats only if the key,
		// the place and the value are all equal, so it reveals nothing but that equality.
		mac := hmac.New(sha256.New, *k.nonceKey)
		fmt.Fprintf(mac, "%d:%s", len(utf16.Encode([]rune(where))), where)
		mac.Write(plain)
		copy(nonce, mac.Sum(nil))
	} else {
		rand.Read(nonce) // It never returns an error.
	}
	sealed := aead.Seal(nonce, nonce, plain, associatedData(k.current, where))
	stored := make([]byte, 0, 32+len(k.current)+base64.StdEncoding.EncodedLen(len(sealed)))
	stored = append(append(append(stored, `["`+tag+`","`+version+`","`...), k.current...), `","`...)
	stored = append(base64.StdEncoding.AppendEncode(stored, sealed), '"')
	if place.Kind == Output {
		stored = append(append(stored, ','), value.Quote(where)...)
	}
	return append(stored, ']')
}

// Conceal returns a digest of a digest that cannot be computed without the current key.
func (k *Keyring) Conceal(digest []byte) []byte {
	if k == nil {
		return digest
	}
	mac := hmac.New(sha256.New, *k.nonceKey)
	mac.Write([]byte("fingerprint:")) // The message for a nonce begins with a digit.
	mac.Write(digest)
	return mac.Sum(nil)
}

// An Error reports a value that cannot be read with a keyring. Other keys or options can make it readable.
type Error struct {
	// IsPlain is set if the value is not encrypted. Otherwise, the key is missing or wrong.
	IsPlain bool
	message string
}

func (e *Error) Error() string { return e.message }

// ErrNoKeys explains why an encrypted value does not decode where encryption is off.
var ErrNoKeys = &Error{message: "the value is encrypted, but this process has no keys. Pass them with Encrypt"}

// Open returns the encoded value, or an [*Error].
func (k *Keyring) Open(stored []byte, place Place) ([]byte, error) {
	if k == nil {
		return stored, nil
	}
	return k.open(stored, place)
}

func (k *Keyring) open(stored []byte, place Place) ([]byte, error) {
	items := parseEnvelope(stored)
	if items == nil {
		if slices.Contains(k.acceptPlain, place.Kind) {
			return stored, nil
		}
		return nil, &Error{true, fmt.Sprintf("%s is not encrypted, but this keyring accepts only encrypted values. "+
			"To accept it from a writer without a key, create the keyring with Plain%c%s", place, place.Kind[0]-'a'+'A', place.Kind[1:])}
	}
	id := items[2]
	aead := k.ciphers[id]
	if aead == nil {
		return nil, &Error{message: fmt.Sprintf("%s is encrypted with the key %.64q, which this keyring does not have. Add the key, and resume "+
			"the invocation if it has paused. If the key was destroyed on purpose, the value is lost: kill the invocation", place, id)}
	}
	// Only an output can be read with a partial place, so a scoped value cannot be read as an unscoped one.
	where, isMatch := place.encode(), true
	if place.Kind == Output && len(items) > 4 {
		where, isMatch = items[4], place.matches(items[4])
	}
	if sealed, err := base64.StdEncoding.DecodeString(items[3]); err == nil && isMatch && len(sealed) >= nonceBytes {
		nonce, text := sealed[:nonceBytes], sealed[nonceBytes:]
		if plain, err := aead.Open(text[:0], nonce, text, associatedData(id, where)); err == nil {
			return plain, nil
		}
	}
	return nil, &Error{message: fmt.Sprintf("%s cannot be decrypted with the key %q. The value was modified or copied from another "+
		"location, or the key ID now refers to a different key", place, id)}
}

// IsEncrypted reports whether stored has the form of an encrypted value.
func IsEncrypted(stored []byte) bool { return parseEnvelope(stored) != nil }

// parseEnvelope returns at least four items, or nil. It accepts any spacing, because a database may reformat JSON.
func parseEnvelope(stored []byte) (items []string) {
	if !bytes.Contains(stored, []byte(`"`+tag+`"`)) || json.Unmarshal(stored, &items) != nil ||
		len(items) < 4 || items[0] != tag || items[1] != version {
		return nil
	}
	return items
}

func associatedData(keyID, where string) []byte {
	return []byte("holdfast value " + version + "\n" + keyID + "\n" + where)
}
