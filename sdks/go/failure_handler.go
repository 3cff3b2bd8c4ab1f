package holdfast

import (
	"encoding/json"
	"fmt"
	"reflect"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
)

// FailedInvocation is the input of a handler that [OnFailure] names. I is the input type of the failed handler. Use
// [json.RawMessage] or any to receive the failures of several handlers.
type FailedInvocation[I any] struct {
	InvocationID string `json:"invocationId"`
	Service      string `json:"service"`
	Handler      string `json:"handler"`
	Key          string `json:"key"` // of the object or workflow, or "" for a service
	Input        I      `json:"input"`
	// InputError is set if the input cannot be decoded as I, which may be the reason for the failure.
	InputError string `json:"inputError,omitempty"`
	// Failure has the code "cancelled", "killed" or "invocation-failed" if the error had no code of its own.
	Failure *Error `json:"failure"`
}

// failedInvocationDecoder is implemented by every FailedInvocation.
type failedInvocationDecoder interface {
	decodeFailure(keys *encryption.Keyring, header failureHeader, input []byte, inputErr error) any
}

func (FailedInvocation[I]) decodeFailure(keys *encryption.Keyring, header failureHeader, input []byte, inputErr error) any {
	failure := fromFailure(header.Failure.failure())
	switch {
	case failure.Code != "":
	case isEngineFailure(header.Failure.failure(), "killed"):
		failure.Code = "killed"
	case failure.CancelReason != "":
		failure.Code = "cancelled"
	default:
		failure.Code = "invocation-failed"
	}
	failed := FailedInvocation[I]{
		InvocationID: header.InvocationID, Service: header.Service, Handler: header.Handler, Key: header.Key, Failure: failure,
	}
	if inputErr == nil {
		if failed.Input, inputErr = value.Decode[I](input); inputErr != nil {
			inputErr = explainDecoding(keys, reflect.TypeFor[I](), inputErr, input)
		}
	}
	if inputErr != nil {
		failed.InputError = inputErr.Error()
	}
	return failed
}

// failureHeader is the JSON of the header x-holdfast-failure. The input of the call is that of the failed invocation.
type failureHeader struct {
	InvocationID string      `json:"invocationId"`
	Service      string      `json:"service"`
	Handler      string      `json:"handler"`
	Key          string      `json:"key"`
	Failure      failureJSON `json:"failure"`
	IsRaw        bool        `json:"isRaw"`
}

func (h *handler) takesFailures() bool {
	return h.inputType.Kind() == reflect.Struct && h.inputType.Implements(reflect.TypeFor[failedInvocationDecoder]())
}

func (h *handler) decodeFailedInvocation(in handlerInput) (any, error) {
	var header failureHeader
	if err := json.Unmarshal([]byte(in.failureHeader), &header); err != nil {
		return nil, usageErrorf("cannot read the description of the failed invocation: %w", err)
	}
	if h.inputType == reflect.TypeFor[Void]() {
		return Void{}, nil
	}
	if h.takesFailures() {
		// A key can be restored. Any other error is permanent, and may be the reason for the failure.
		input, err := in.decryptFailed(header)
		if needsKey(err) {
			return nil, err
		}
		in.receive(input)
		in.receive(fmt.Appendf(nil, "%q %s", []string{header.Service, header.Handler, header.Key}, comparableFailure(header.Failure.failure())))
		failed := reflect.Zero(h.inputType).Interface().(failedInvocationDecoder).decodeFailure(in.keys(), header, input, err)
		if reflect.TypeOf(failed) == h.inputType {
			return failed, nil
		}
	}
	return nil, usageErrorf("%s is the failure handler of %s/%s, but its input is %s; change it to FailedInvocation", h.target, header.Service, header.Handler, h.inputType)
}
