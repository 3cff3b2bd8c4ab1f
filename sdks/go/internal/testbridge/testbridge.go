// Package testbridge lets package hftest use a mode of package holdfast that is not public.
package testbridge

import (
	"net/http"

	"holdfast/internal/wire"
)

// An ErrorListener receives the error that ends an attempt. It runs under the session's lock, so it must not block.
type ErrorListener func(*wire.Start, *wire.Error)

// AlwaysReplay makes a *holdfast.HTTPHandler replay after every result. It must precede the first request.
var AlwaysReplay func(handler http.Handler, onError ErrorListener)
