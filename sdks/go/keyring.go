package holdfast

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"holdfast/internal/encryption"
	"holdfast/internal/testbridge"
	"holdfast/internal/value"
)

// A Keyring holds the keys that encrypt values with AES-256-GCM, in the format of TypeScript's aesGcmCodec. Pass it to
// [Encrypt] and to [holdfast/ingress.Encrypt]. It is immutable and safe for concurrent use.
type Keyring encryption.Keyring

// A PlainKind is a kind of value that a [Keyring] also accepts unencrypted. Anyone who can call the server or write to
// its storage can then supply such a value. The keyring still encrypts every value that it writes.
type PlainKind string

const (
	PlainInput     PlainKind = encryption.Input
	PlainOutput    PlainKind = encryption.Output
	PlainStep      PlainKind = encryption.Step
	PlainState     PlainKind = encryption.State
	PlainPromise   PlainKind = encryption.Promise
	PlainAwakeable PlainKind = encryption.Awakeable
	PlainSignal    PlainKind = encryption.Signal
	PlainEvent     PlainKind = encryption.Event
	PlainStream    PlainKind = encryption.Stream
)

// NewKeyring returns a keyring that encrypts with the key whose ID is current, and decrypts with all keys. A key has 32
// random bytes. An ID has up to 64 letters, digits, ".", "_" and "-", and is stored with each value.
func NewKeyring(keys map[string][]byte, current string, acceptPlain ...PlainKind) (*Keyring, error) {
	kinds := make([]string, len(acceptPlain))
	for i, kind := range acceptPlain {
		kinds[i] = string(kind)
	}
	keyring, err := encryption.New(keys, current, kinds)
	if err != nil {
		return nil, fmt.Errorf("holdfast: invalid keyring: %w", err)
	}
	return (*Keyring)(keyring), nil
}

// ParseKeyring is [NewKeyring] for a text of the form "ID:BASE64,ID:BASE64", such as an environment variable. The first
// key is the current one. An empty text is an error, so a missing variable cannot turn encryption off. To generate a
// key, run "openssl rand -base64 32".
func ParseKeyring(text string, acceptPlain ...PlainKind) (*Keyring, error) {
	keys, current := map[string][]byte{}, ""
	for i, entry := range strings.Split(text, ",") {
		id, encoded, hasID := strings.Cut(strings.TrimSpace(entry), ":")
		key, err := base64.StdEncoding.DecodeString(encoded)
		if !hasID || err != nil {
			return nil, fmt.Errorf(`holdfast: invalid keyring: entry %d is empty or does not have the form "ID:BASE64"`, i+1)
		}
		if _, isRepeated := keys[id]; isRepeated {
			return nil, fmt.Errorf("holdfast: invalid keyring: entry %d repeats an ID; give each key its own", i+1)
		}
		if keys[id] = key; i == 0 {
			current = id
		}
	}
	return NewKeyring(keys, current, acceptPlain...)
}

// String names the current key, and reveals no key.
func (k *Keyring) String() string {
	return fmt.Sprintf("Keyring(current: %q)", (*encryption.Keyring)(k).Current())
}

// EncryptValue returns the stored form of v, for a repair that supplies a step's result or an edited input. place is
// the value's location as JSON, such as the one in the error of "holdfast invocations complete-step", or
// {"kind":"input","service":"orders","handler":"run","key":"o-1"}.
func (k *Keyring) EncryptValue(v any, place string) ([]byte, error) {
	var parsed encryption.Place
	decoder := json.NewDecoder(strings.NewReader(place))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&parsed); err != nil || !encryption.IsKind(parsed.Kind) {
		return nil, fmt.Errorf(`holdfast: %.200q is not a place; pass a JSON object with a "kind" and the fields of that kind`, place)
	}
	keys := (*encryption.Keyring)(k)
	if !keys.IsValid() {
		return nil, errors.New("holdfast: EncryptValue needs the result of NewKeyring or ParseKeyring")
	}
	data, err := value.Encode(v)
	if err != nil {
		return nil, fmt.Errorf("holdfast: cannot encode a value of type %T: %w", v, err)
	}
	return keys.Seal(data, parsed), nil
}

func init() {
	testbridge.EndpointKeys = func(endpoint any) *encryption.Keyring { return endpoint.(*Endpoint).keys }
}

// Encrypt makes an endpoint encrypt the inputs of its calls, its results, step results, state, promises, awakeables,
// signals, events and stream items. Names, keys, headers, tags and errors stay unencrypted.
//
// If a handler reads a value that is unencrypted, or whose key is missing or wrong, the invocation pauses. The handler
// does not see an error, and nothing is undone. Correct the keyring, and resume the invocation.
func Encrypt(keys *Keyring) Definition {
	return definitionFunc(func(b *endpointBuilder) {
		if b.endpoint.keys != nil {
			b.problemf("endpoint", "Encrypt is used twice; put all keys into one keyring")
		}
		if b.endpoint.keys = (*encryption.Keyring)(keys); !b.endpoint.keys.IsValid() {
			b.problemf("endpoint", "Encrypt has no keys; pass the result of NewKeyring or ParseKeyring")
		}
	})
}
