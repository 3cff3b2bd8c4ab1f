package ingress

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"holdfast"
	"holdfast/internal/value"
)

// Common values of [Error.Code]. The server's error reference, docs/errors.md, lists all of them.
const (
	CodeUnreachable             = "unreachable"         // no complete response arrived; the request may have had an effect
	CodeUnexpectedResponse      = "unexpected-response" // the response is not Holdfast's, or does not match the result type
	CodeRequestInvalid          = "request-invalid"     // an argument is invalid, and the request had no effect
	CodeDecryptionFailed        = "decryption-failed"   // the request succeeded, but the client lacks the key of the result, or that is unencrypted
	CodeInputInvalid            = "input-invalid"
	CodeIdempotencyConflict     = "idempotency-conflict"
	CodeWorkflowAlreadyStarted  = "workflow-already-started"
	CodePromiseAlreadyCompleted = "promise-already-completed"
	CodeOutputNotReady          = "output-not-ready"
	CodeOverloaded              = "overloaded"
	CodeSignatureInvalid        = "signature-invalid"
	CodeStreamTrimmed           = "stream-trimmed"
	CodeOutcomeUnknown          = "outcome-unknown"

	CodeScheduleNotFound          = "schedule-not-found"
	CodeScheduleExists            = "schedule-exists"
	CodeScheduleInvalid           = "schedule-invalid"
	CodeScheduleDeclared          = "schedule-declared"
	CodeScheduleHistoryIncomplete = "schedule-history-incomplete"
)

// Error is a request that the server rejected or did not answer. It is never the failure of a handler.
type Error struct {
	// Code is stable. Programs should use it instead of the message.
	Code    string
	Message string
	// Hint suggests the next action.
	Hint string
	// Status is the HTTP status, or 0 if there was no response.
	Status int
	// Details is a JSON object whose fields depend on the code.
	Details json.RawMessage
	// InvocationID is set if the response concerns an invocation.
	InvocationID string
	// RetryAfter is the delay that the server asks for, or 0.
	RetryAfter time.Duration
	// Final is set if the call may have run and its idempotency key no longer prevents a second run. Do not retry it.
	Final bool

	cause error
}

// Error returns the code, the message and the hint.
func (e *Error) Error() string {
	text := "ingress: " + e.Code + ": " + e.Message
	if e.Hint != "" {
		text += " (" + e.Hint + ")"
	}
	return text
}

// Unwrap returns the network or decoding error, if any.
func (e *Error) Unwrap() error { return e.cause }

// Is matches [holdfast.ErrInputInvalid], so that one check covers input that the ingress or the handler rejected.
func (e *Error) Is(target error) bool {
	return e.Code == CodeInputInvalid && target == holdfast.ErrInputInvalid
}

// ErrorCode returns the code of the [Error] in err's chain, or "" if there is none.
func ErrorCode(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// errorFromResponse returns a handler's failure or an *Error. A handler can fail with any status and code, so only the
// field "source" distinguishes them.
func errorFromResponse(response *http.Response, body []byte) error {
	e := &Error{
		Status:       response.StatusCode,
		InvocationID: response.Header.Get("X-Restate-Id"),
		Final:        response.Header.Get("X-Holdfast-Final") != "",
	}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16); err == nil {
		e.RetryAfter = time.Duration(seconds) * time.Second
	}
	var problem struct {
		Error, Message, Hint, Source string
		Details                      json.RawMessage
	}
	if json.Unmarshal(body, &problem) != nil || problem.Error == "" || problem.Source == "" {
		e.Code, e.Message = CodeUnexpectedResponse, fmt.Sprintf("the server responded with HTTP %d: %.200q", e.Status, body)
		e.Hint = "The response may have come from a proxy or another program. Check the URL."
		return e
	}
	if problem.Source != "invocation" {
		e.Code, e.Message, e.Hint, e.Details = problem.Error, problem.Message, problem.Hint, problem.Details
		return e
	}
	var details struct {
		Name           string
		Data           json.RawMessage
		CancelReason   holdfast.CancelReason
		AbandonedSteps []string
		Causes         []struct{ Name, Code string }
	}
	_ = json.Unmarshal(problem.Details, &details) // The details are optional.
	failure := &holdfast.Error{
		Message: problem.Message, Code: problem.Error, Status: e.Status, Name: details.Name,
		Data: value.PlainJSON(details.Data), CancelReason: details.CancelReason, AbandonedSteps: details.AbandonedSteps,
	}
	if len(details.Causes) == 0 {
		return failure
	}
	chain := &failureChain{[]error{failure}}
	for _, cause := range details.Causes {
		chain.errs = append(chain.errs, &holdfast.Error{Message: cause.Name, Name: cause.Name, Code: cause.Code})
	}
	return chain
}

// failureChain is a handler's failure, followed by its causes. The server does not send the messages of causes.
type failureChain struct{ errs []error }

func (c *failureChain) Error() string   { return c.errs[0].Error() }
func (c *failureChain) Unwrap() []error { return c.errs }
