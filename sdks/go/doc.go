// Package holdfast runs durable handlers for a Holdfast server. A handler is an ordinary function that continues
// after a crash, a deployment or a wait of months. Import the package as hf.
//
// # Handlers
//
// Declare a typed reference with [NewHandler], [NewObjectHandler], [NewSharedHandler] or [NewWorkflow], and
// implement it with its Handle method. Pass the definitions to [NewEndpoint], and the endpoint to [Serve].
// Handlers call each other through the references. Other programs use the package holdfast/ingress.
//
// # Replay
//
// The server records each durable operation and its result in the invocation's journal. To continue an
// invocation, it starts a new attempt, which runs the handler from its beginning with the recorded results. A
// handler must therefore perform the same operations whenever it gets the same results:
//
//   - Do I/O, and anything else that can vary, in a step: [Run], [Do] or [Go].
//   - Use [Now], [Sleep], [Random], [Rand] and [UUID] instead of the standard library's counterparts.
//   - Sort the keys of a map before a loop over it performs operations.
//   - Use futures and [Select] or [Wait] instead of goroutines, channels and select statements.
//   - Guard a change to the operations with [Since] while older invocations are running.
//
// If an operation differs from the recorded one, the attempt fails with a message that names both. No step runs
// until the code has matched the whole journal. Values and errors are decoded from their recorded form in the
// first execution too, so errors.Is recognizes only those of [NewError] and [RegisterError].
//
// # Values
//
// Inputs, results, state and the values of steps, promises and signals are encoded with [encoding/json]. Use [Void] for
// no value, and [RegisterCodec] for another JSON encoder. A type whose values would be lost, such as a channel or a
// struct without exported fields, is an error. [NewEndpoint] checks the types of inputs, results and declared promises.
//
// Null and a missing value decode only into Void or a type that can be nil. In addition, an empty struct accepts a missing
// value, and a type with JSON methods decides what null means.
//
// Invalid UTF-8 in a string becomes U+FFFD, so use []byte for binary data.
//
// A missing field is always its zero value. The effect of an unknown field depends on the data:
//
//   - The ingress rejects a client's call, or its value for a declared promise, with [ErrInputInvalid]. Deploy a handler
//     that has a new field before the clients that send it.
//   - In other input, state and the results of steps, an unknown field is ignored if it is zero. Another value pauses the
//     invocation until its code has the field.
//   - The results of calls, and the values of promises, signals, awakeables and awaited events, can be read in part.
//     Their unknown fields are ignored, so code that writes such a value back erases them.
//
// Set a new field only after every deployment without it has drained. Outside a step, guard the assignment with [Since].
//
// To rename a field, keep its JSON name. To remove fields, list their JSON names in a blank field:
//
//	type Image struct {
//		_   struct{} `holdfast:"removed=digest,size"`
//		Tag string   `json:"tag"`
//	}
//
// Integers keep every digit, and a number inside an any is a [encoding/json.Number]. TypeScript receives an
// integer beyond 2^53 as a bigint, and a smaller one as a number. From TypeScript, a Date is decoded as
// a [time.Time], a bigint as an integer, bytes as a []byte, a Map as a map, and a Set as a slice.
//
// # Errors
//
// A [Terminal] error fails a step or an invocation. Any other error or panic is retried, and affects no other
// invocation. When an invocation fails, its running steps are aborted, its calls are cancelled and awaited, and
// the [Undo] functions of its steps and the compensating calls of [UndoCall] run, newest first. [ConcurrentUndos] lets
// them overlap, and [PointOfNoReturn] discards them.
//
// # Cancellation
//
// After a cancellation or a deadline, the operation that the handler waits for and all later ones return an error
// that matches [context.Canceled]. The invocation then fails as cancelled, whatever the handler returns. Only undo
// functions, [Defer] and [Cleanup] can still do durable work. The cancellation of a callee matches context.Canceled too,
// but does not stop the caller. [Error.CancelReason] tells them apart. A cancellation during [PointOfNoReturn] can be
// too late.
//
// # Suspension
//
// An attempt that only waits ends with [runtime.Goexit], and uses no resources until the result arrives. Deferred
// functions therefore run once in every attempt. Their operations have no effect during a suspension or a panic, and
// return [ErrAttemptEnded]. A deferred function cannot know that the handler's error will be retried, so use [Defer]
// for durable operations.
//
// # Encryption
//
// Add [Encrypt] to the endpoint to keep values out of the server's storage. [ParseKeyring] reads the keys.
//
// # Logging
//
// Wrap your [log/slog.Handler] with [NewLogHandler] and log with the context, to add the invocation's ID and to
// drop the records that a replay repeats.
package holdfast
