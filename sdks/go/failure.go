package holdfast

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// The keys of a failure's metadata. Every SDK uses the same ones.
const (
	metadataName          = "holdfast.name"
	metadataCode          = "holdfast.code"
	metadataData          = "holdfast.data"
	metadataCause         = "holdfast.cause"
	metadataCancelReason  = "holdfast.cancel-reason"
	metadataAbandonedStep = "holdfast.abandoned-step"
	metadataFailedUndos   = "holdfast.not-undone"
	metadataSkippedUndo   = "holdfast.skipped-undo"
	metadataClass         = "holdfast.class"
	metadataStack         = "holdfast.stack"
	metadataFieldPrefix   = "holdfast.field."
)

// toFailure returns the recorded form of err, which must not be nil. The message is that of the whole chain, and the
// other fields are those of the outermost Error.
func toFailure(err error) wire.Failure {
	var e *Error
	if !errors.As(err, &e) {
		e = Terminal(err).(*Error)
	}
	f := wire.Failure{Code: http.StatusInternalServerError, Message: validText(err.Error())}
	if e.Status > 0 && int64(e.Status) <= math.MaxUint32 {
		f.Code = uint32(e.Status)
	}
	add := func(key, text string) {
		if text != "" {
			f.Metadata = append(f.Metadata, wire.Pair{Key: key, Value: validText(text)})
		}
	}
	add(metadataName, cmp.Or(e.Name, nameTerminal))
	add(metadataCode, e.Code)
	add(metadataData, string(e.encodeData()))
	add(metadataCause, encodeCauses(err, e))
	add(metadataCancelReason, string(e.CancelReason))
	f.Metadata = append(f.Metadata, e.foreign...)
	return f
}

// encodeData keeps the recorded form of unchanged data, so that a TypeScript caller receives its callee's types.
func (e *Error) encodeData() []byte {
	if len(e.Data) == 0 {
		return nil
	}
	if bytes.Equal(e.Data, value.PlainJSON(e.recordedData)) {
		return e.recordedData
	}
	data, err := value.Encode(e.Data)
	if err != nil {
		data, _ = json.Marshal(string(e.Data)) // Callers parse the data, so it must be JSON.
	}
	return data
}

func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// fromFailure returns the error for a recorded failure.
func fromFailure(f wire.Failure) *Error {
	e := &Error{Name: nameTerminal, Message: f.Message, Status: int(f.Code)}
	if isEngineFailure(f, "cancelled") {
		e.CancelReason = CancelRequest
	}
	for _, pair := range f.Metadata {
		switch pair.Key {
		case metadataName:
			e.Name = pair.Value
		case metadataCode:
			e.Code = pair.Value
		case metadataData:
			e.Data, e.recordedData = value.PlainJSON([]byte(pair.Value)), []byte(pair.Value)
		case metadataCause:
			e.cause = decodeCauses(pair.Value)
		case metadataCancelReason:
			e.CancelReason = CancelReason(pair.Value)
		case metadataAbandonedStep:
			e.AbandonedSteps = append(e.AbandonedSteps, pair.Value)
		default:
			if pair.Key == metadataClass || pair.Key == metadataStack || strings.HasPrefix(pair.Key, metadataFieldPrefix) {
				e.foreign = append(e.foreign, pair)
			}
		}
	}
	return e
}

// fromCalleeFailure is like fromFailure, but attributes a cancellation to the callee.
func fromCalleeFailure(f wire.Failure) *Error {
	e := fromFailure(f)
	switch {
	case e.CancelReason == CancelTimeout || e.CancelReason == CancelCalleeTimeout:
		e.CancelReason = CancelCalleeTimeout
	case e.CancelReason != "" || e.Name == nameCancelled:
		e.CancelReason = CancelCallee
	}
	return e
}

// isEngineFailure recognizes the protocol's constant failures, "killed" and "cancelled". A failure from an SDK always
// has metadata.
func isEngineFailure(f wire.Failure, constant string) bool {
	return f.Code == http.StatusConflict && len(f.Metadata) == 0 && f.Message == constant
}

// recordedCause is the content of a TypeScript "$error" value.
type recordedCause struct {
	Name    string       `json:"name"`
	Message string       `json:"message"`
	Code    string       `json:"code,omitempty"`
	Cause   *taggedCause `json:"cause,omitempty"`
}

type taggedCause struct {
	Error *recordedCause `json:"$error"`
}

const causeLengthMax = 1000 // in characters

// encodeCauses returns, as one chain, the direct cause of outermost and every other error in err's tree that errors.Is
// can still recognize after decoding. It returns "" if there is none.
func encodeCauses(err error, outermost *Error) string {
	var causes []*recordedCause
	seen := map[[2]string]bool{{cmp.Or(outermost.Name, nameTerminal), outermost.Code}: true}
	codes := map[string]bool{outermost.Code: true}
	add := func(name, code string, cause error) {
		if key := [2]string{name, code}; !seen[key] {
			seen[key], codes[code] = true, true
			causes = append(causes, &recordedCause{Name: name, Code: code, Message: fmt.Sprintf("%.*s", causeLengthMax, cause.Error())})
		}
	}
	if direct := outermost.cause; direct != nil && direct.Error() != outermost.Message {
		if _, ok := direct.(*Error); !ok && direct != context.DeadlineExceeded && registeredCode(direct) == "" {
			add("Error", "", direct)
		}
	}
	hasTimeout := false
	for each := range errorTree(err) {
		if e, ok := each.(*Error); ok {
			add(cmp.Or(e.Name, nameTerminal), e.Code, e)
			hasTimeout = hasTimeout || e.Name == nameTimeout
		}
	}
	for _, s := range registeredSentinels() {
		if !codes[s.code] && errors.Is(err, s.err) {
			add(nameTerminal, s.code, s.err) // The ingress lists only the causes that have one of Holdfast's names.
		}
	}
	if !hasTimeout && !outermost.Is(context.DeadlineExceeded) && errors.Is(err, context.DeadlineExceeded) {
		add(nameTimeout, "", context.DeadlineExceeded)
	}
	if causes == nil {
		return ""
	}
	var chain *taggedCause
	for _, cause := range slices.Backward(causes[:min(len(causes), causesMax)]) {
		cause.Cause, chain = chain, &taggedCause{cause}
	}
	text, _ := json.Marshal(chain) // The chain holds only strings.
	return string(text)
}

// causesMax keeps the chain within the depth to which TypeScript decodes values.
const causesMax = 32

// decodeCauses also accepts a cause that is not an error, because JavaScript can throw any value.
func decodeCauses(text string) error {
	var chain taggedCause
	// The decoder skips a field of another type, such as a numeric code, and fills the others.
	_ = json.Unmarshal([]byte(text), &chain)
	if chain.Error == nil {
		_ = json.Unmarshal([]byte(text), &text) // Unquotes a string.
		return errors.New(text)
	}
	return chain.toError()
}

func (c *taggedCause) toError() error {
	if c == nil || c.Error == nil {
		return nil
	}
	return &Error{Name: c.Error.Name, Message: c.Error.Message, Code: c.Error.Code, cause: c.Error.Cause.toError()}
}

// failureJSON is a failure in the server's JSON.
type failureJSON struct {
	Code     uint32      `json:"code"`
	Message  string      `json:"message"`
	Metadata [][2]string `json:"metadata"`
}

func (f failureJSON) failure() wire.Failure {
	failure := wire.Failure{Code: f.Code, Message: f.Message}
	for _, pair := range f.Metadata {
		failure.Metadata = append(failure.Metadata, wire.Pair{Key: pair[0], Value: pair[1]})
	}
	return failure
}

// MarshalJSON encodes the error as the server encodes a failure, so that it can be a part of a stored value.
func (e *Error) MarshalJSON() ([]byte, error) {
	f := toFailure(e)
	out := failureJSON{Code: f.Code, Message: f.Message}
	for _, pair := range f.Metadata {
		out.Metadata = append(out.Metadata, [2]string{pair.Key, pair.Value})
	}
	for _, step := range e.AbandonedSteps {
		out.Metadata = append(out.Metadata, [2]string{metadataAbandonedStep, step})
	}
	return json.Marshal(out)
}

// UnmarshalJSON decodes the result of [Error.MarshalJSON].
func (e *Error) UnmarshalJSON(data []byte) error {
	var f failureJSON
	if err := json.Unmarshal(data, &f); err != nil {
		return err
	}
	*e = *fromFailure(f.failure())
	return nil
}
