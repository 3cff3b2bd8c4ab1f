// Package testbridge lets package hftest use parts of the packages holdfast and ingress that are not public.
package testbridge

import (
	"net/http"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

// An ErrorListener receives the error that ends an attempt. It runs under the session's lock, so it must not block.
type ErrorListener func(*wire.Start, *wire.Error)

// AlwaysReplay makes a *holdfast.HTTPHandler replay after every result. It must precede the first request.
var AlwaysReplay func(handler http.Handler, onError ErrorListener)

// EndpointKeys returns the keyring of a *holdfast.Endpoint, or nil.
var EndpointKeys func(endpoint any) *encryption.Keyring

// ClientKeys returns an ingress.ClientOption that makes the client ask for its keyring whenever it needs one.
var ClientKeys func(keys func() *encryption.Keyring) any
