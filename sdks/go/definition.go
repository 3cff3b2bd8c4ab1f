package holdfast

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"unicode/utf16"

	"holdfast/internal/schema"
	"holdfast/internal/value"
)

// Definition is a part of an [Endpoint]: an implemented handler, or the result of [Service], [Intercept],
// [Encrypt] or [ReleaseName]. One definition can be used in several endpoints.
type Definition interface{ addTo(*endpointBuilder) }

type definitionFunc func(*endpointBuilder)

func (f definitionFunc) addTo(b *endpointBuilder) { f(b) }

// ErrInputInvalid matches the failure of an invocation whose input does not match the handler's input type.
var ErrInputInvalid error = NewError(codeInputInvalid).WithStatus(http.StatusBadRequest)

const codeInputInvalid = "input-invalid"

// handler is what sessions execute. It is immutable once its endpoint exists.
type handler struct {
	handlerOptions
	target                Target // with the current names, even if the handler is called by a former name
	formerNames           []handlerName
	serviceKind           serviceKind
	inputType, outputType reflect.Type
	// fingerprint changes with the schema of the input. The server stores it with each call that it accepts.
	fingerprint string
	decode      func(data []byte, mode value.Mode) (any, error)
	// call runs the user's function with the result of decodeInput, and encodes its output.
	call func(ctx Context, input any) ([]byte, error)
}

func define[I, O any](target Target, kind serviceKind, fn func(Context, I) (O, error), options []HandlerOption) Definition {
	return definitionFunc(func(b *endpointBuilder) {
		h := &handler{target: target, serviceKind: kind, inputType: reflect.TypeFor[I](), outputType: reflect.TypeFor[O]()}
		h.decode = func(data []byte, mode value.Mode) (any, error) {
			return value.DecodeAs[I](data, mode)
		}
		h.call = func(ctx Context, input any) ([]byte, error) {
			typed, _ := input.(I) // The assertion fails only for a nil interface.
			output, err := fn(ctx, typed)
			if err != nil {
				return nil, err
			}
			return encodeValue(ctx, output)
		}
		if fn == nil {
			h.problemf("the function is nil; pass the handler's implementation to Handle")
		}
		applyHandlerOptions(&h.handlerOptions, options)
		b.handlers = append(b.handlers, h)
	})
}

func applyHandlerOptions[Option HandlerOption](o *handlerOptions, options []Option) {
	for _, option := range options {
		if any(option) == nil {
			o.problemf("an option is nil; remove it")
			continue
		}
		option.applyHandler(o)
	}
}

// handlerInput is the input of an attempt, with the facts that determine how strictly it is decoded.
type handlerInput struct {
	encrypted     *session // the session, if its endpoint encrypts values
	reader        *session // the session, if it fingerprints its input
	value         []byte   // as it is stored
	failureHeader string   // the value of x-holdfast-failure, or ""
	eventsHeader  string   // the value of x-holdfast-events, or ""
	isVerified    bool     // the request passed webhook verification
	isFromIngress bool     // a client made the call
	acceptedBy    string   // the fingerprint of the handler when the server accepted the call
	hasStarted    bool     // the journal has more entries than the input
}

// receive adds a decrypted part of the input to the fingerprint.
func (in handlerInput) receive(data []byte) {
	if in.reader != nil {
		in.reader.receiveInput(data)
	}
}

// inputMode treats input that an earlier attempt or another input type has accepted as stored data. Only a client of
// the ingress learns in time that an unknown field was rejected. A webhook's sender has already received its response.
func (h *handler) inputMode(in handlerInput) value.Mode {
	switch {
	case in.hasStarted || in.acceptedBy != h.fingerprint:
		return value.Recorded
	case in.isFromIngress && !in.isVerified:
		return value.Strict
	}
	return value.Validated
}

// decodeInput returns a terminal error for an invalid call. It pauses the invocation if the input needs other code.
func (h *handler) decodeInput(in handlerInput) (any, error) {
	// An invocation that was already running when the verifier was added continues.
	if h.verifier != nil && !in.isVerified && !in.hasStarted {
		return nil, errUnverified
	}
	if in.failureHeader != "" {
		return h.decodeFailedInvocation(in)
	}
	mode := h.inputMode(in)
	decode, inputType := h.decode, h.inputType
	data := in.value
	events, lengths, err := parseEvents(in.eventsHeader)
	switch {
	case err != nil:
		return nil, usageErrorf("cannot read the description of the starting events: %w", err)
	case lengths != nil:
		return h.decodeBatch(in, events, lengths, mode)
	case len(events) > 0:
		if data, err = in.decryptEvent(events, 0, in.value); h.batch.Size != 0 {
			decode, inputType = h.decodeBatchOfOne, h.inputType.Elem()
		}
	case in.encrypted != nil:
		start := in.encrypted.start
		data, err = in.decrypt(h, start.Service, start.Handler, start.Key, h.isRaw())
	}
	if err != nil {
		return nil, err
	}
	in.receive(data)
	input, err := decode(data, mode)
	if err == nil {
		return input, nil
	}
	err = explainDecoding(in.keys(), inputType, err, data)
	if !mode.IsInvalid(err) {
		advice := "; deploy a matching type, or restart the invocation with an edited input"
		if value.IsUnknownField(err) || needsKey(err) {
			advice = ""
		}
		err = fmt.Errorf("cannot decode the recorded input of %s as %s%s: %w", h.target, h.inputType, advice, err)
		return nil, &pauseError{err: err, incompatible: true}
	}
	mismatch := &schema.Mismatch{Path: []string{}, Message: err.Error()}
	errors.As(err, &mismatch)
	data, _ = value.Encode(map[string][]*schema.Mismatch{"issues": {mismatch}})
	message := fmt.Sprintf("invalid input for %s: %v", h.target, err)
	return nil, &Error{Code: codeInputInvalid, Status: http.StatusBadRequest, Message: message, Data: data}
}

const (
	tagsMax           = 16
	tagValueLengthMax = 256 // in UTF-16 code units, as the server counts
)

var tagNamePattern = regexp.MustCompile(`^[A-Za-z][\w.-]{0,63}$`)

// tagsOf runs the function of the Tags option. The error is only a warning, and the valid tags are returned with it.
// The tags are nil if the function panics.
func (h *handler) tagsOf(input any) (tags map[string]string, err error) {
	defer func() {
		if r := recover(); r != nil {
			tags, err = nil, fmt.Errorf("the Tags function panicked, so the invocation continues without its result: %v", r)
		}
	}()
	all := h.tagFunc(input)
	tags = make(map[string]string, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch text := []rune(all[name]); {
		case len(text) == 0:
		case tagNamePattern.MatchString(name) && len(tags) < tagsMax && len(utf16.Encode(text)) <= tagValueLengthMax:
			tags[name] = string(text)
		default:
			err = errors.Join(err, fmt.Errorf("ignoring the tag %.64q: at most %d tags are allowed, with names that match %s and values of up to %d characters", name, tagsMax, tagNamePattern, tagValueLengthMax))
		}
	}
	return tags, err
}
