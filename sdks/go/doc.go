// Package holdfast runs durable handlers for a Holdfast server.
//
// # Values
//
// Inputs, results, state and the values of steps, promises and signals are encoded with [encoding/json]. Use [Void] for
// no value, and [RegisterCodec] for another JSON encoder. A type whose values would be lost, such as a channel or a
// struct without exported fields, is an error. [NewEndpoint] checks the types of inputs, results and declared promises.
//
// A missing field is always its zero value. New input is checked strictly, and recorded data is read leniently:
//
//   - A new call, or a value for a declared promise that arrives through the ingress, is rejected with [ErrInputInvalid]
//     if it has an unknown field, a name in the wrong case, or null for a type that cannot be nil. Deploy a handler that
//     has a new field before the callers that send it.
//   - Everything else, including the input of a call that was accepted before the type changed, ignores unknown fields.
//     You can therefore add and remove fields. If a field's type no longer matches, the invocation pauses.
//
// Integers keep every digit, and a number inside an any is a [encoding/json.Number]. A TypeScript handler rounds an
// integer above 2^53 in its input, so send it such IDs with the tag json:",string". From TypeScript, a Date is decoded as
// a [time.Time], a bigint as an integer, bytes as a []byte, a Map as a map, and a Set as a slice.
package holdfast
