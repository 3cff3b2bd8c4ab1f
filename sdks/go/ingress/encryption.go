package ingress

import (
	"fmt"
	"net/http"

	"holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/testbridge"
	"holdfast/internal/value"
)

// Encrypt makes the client encrypt inputs, events, and the values of promises and awakeables, and decrypt results and
// stream items. A value that it cannot decrypt gives an error with [CodeDecryptionFailed]. A [holdfast.Raw] input is
// sent unencrypted. For handlers without [holdfast.Encrypt], use a second client.
func Encrypt(keys *holdfast.Keyring) ClientOption {
	return func(c *Client) {
		keyring := (*encryption.Keyring)(keys)
		c.keys, c.lacksKeys = func() *encryption.Keyring { return keyring }, !keyring.IsValid()
	}
}

func init() {
	testbridge.ClientKeys = func(keys func() *encryption.Keyring) any {
		return ClientOption(func(c *Client) { c.keys = keys })
	}
}

func noKeys() *encryption.Keyring { return nil }

// inScope adds the client's scope to a place.
func (c *Client) inScope(place encryption.Place) encryption.Place {
	if c.scope != nil {
		place.Scope = c.scope[1]
	}
	return place
}

// postValue is like post, for a value of the application.
func (c *Client) postValue(v any, place encryption.Place, path ...string) *request {
	r := post(v, path...)
	r.body = c.keys().Seal(r.body, place)
	return r
}

// getOutput is like get, for the result of an invocation.
func getOutput(place encryption.Place, path ...string) *request {
	return &request{method: http.MethodGet, path: path, repeatable: true, output: place}
}

// decodeStored decrypts and decodes a value. subject is the start of the message for a value of another type.
func decodeStored[T any](keys *encryption.Keyring, stored []byte, place encryption.Place, subject func() string) (v T, err error) {
	data, err := keys.Open(stored, place)
	if err != nil {
		return v, &Error{Code: CodeDecryptionFailed, Message: "the request succeeded, but " + err.Error(), cause: err}
	}
	if v, err = value.Decode[T](data); err == nil {
		return v, nil
	}
	if encryption.IsEncrypted(data) {
		err = encryption.ErrNoKeys // The code stays that of a client without Encrypt in earlier releases.
	}
	return v, &Error{Code: CodeUnexpectedResponse, Message: fmt.Sprintf("%s: %v", subject(), err), cause: err}
}
