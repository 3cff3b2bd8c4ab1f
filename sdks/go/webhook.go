package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"holdfast/internal/transport"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// Raw is the input type of a handler that receives the request body unchanged, whatever its content type. The content
// type is in [InvocationInfo.Headers].
type Raw = value.Raw

// WebhookRequest is a request that has not been verified yet. Trust only the parts that its signature covers.
type WebhookRequest struct {
	Body   []byte
	URL    string // the path and query, as the server received them
	Header http.Header
	Key    string // of the object or workflow in the URL
	// ReceivedAt is the server's time when the request arrived. Compare timestamps with it, and not with the current
	// time, because a queued request is verified later.
	ReceivedAt time.Time
}

// A Verifier decides whether requests are genuine. The package holdfast/webhook has verifiers for HMAC signatures.
type Verifier struct {
	// Verify returns the ID of a genuine delivery, or "" if it has none. Deliveries with the same ID run once. It
	// rejects a request with the result of [RejectWebhook]. After any other error, the server responds with 503 or
	// queues the request. Verify runs concurrently, can run again for the same request, and has 10 seconds.
	Verify func(context.Context, *WebhookRequest) (deliveryID string, err error)
	// SecretHeaders names the headers that only Verify receives. No invocation stores them.
	SecretHeaders []string
	// Queue makes the server store a request to /send that cannot be verified now, and verify it later. Set it for a
	// provider that does not retry.
	Queue bool
	// Err is a problem with the verifier's configuration. [NewEndpoint] returns it.
	Err error
}

// RejectWebhook returns the error with which a [Verifier] rejects a request. The server responds with 401 and the
// reason, so the reason must not contain a secret or the expected signature.
func RejectWebhook(reason string) error { return &WebhookRejection{reason} }

// WebhookRejection is the error that [RejectWebhook] returns.
type WebhookRejection struct{ Reason string }

func (e *WebhookRejection) Error() string { return e.Reason }

type webhookOptions struct {
	verifier                        *Verifier
	idempotencyHeader, responseType string
}

type webhookManifest struct {
	IsRaw             bool     `json:"isRaw,omitempty"`
	Verifies          bool     `json:"verifies,omitempty"`
	QueuesUnverified  bool     `json:"queuesUnverified,omitempty"`
	SecretHeaders     []string `json:"secretHeaders,omitempty"`
	IdempotencyHeader string   `json:"idempotencyHeader,omitempty"`
	ResponseType      string   `json:"responseType,omitempty"`
}

var (
	headerNamePattern = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")
	mediaTypePattern  = regexp.MustCompile(`^[\w.+-]{1,100}/[\w.+-]{1,100}(;[\w .+=;-]{1,100})?$`)
)

// Verify makes the server verify each request before it accepts it. The signature replaces the ingress token, and other
// handlers and schedules cannot call the handler. Delivery IDs are remembered for seven days, unless you set
// [IdempotencyRetention] or, for a workflow, [WorkflowRetention].
func Verify(verifier Verifier) HandlerOption {
	return handlerOption(func(o *handlerOptions) {
		switch {
		case verifier.Err != nil:
			o.problems = append(o.problems, verifier.Err)
		case verifier.Verify == nil:
			o.problemf("the Verifier has no Verify function; set one, or use the package holdfast/webhook")
		case o.verifier != nil:
			o.problemf("Verify is given twice; combine the checks in one Verifier")
		}
		o.verifier = &verifier
	})
}

// IdempotencyHeader takes the idempotency key from a required request header. It overrides a verifier's delivery ID.
func IdempotencyHeader(name string) HandlerOption {
	return handlerOption(func(o *handlerOptions) {
		if o.idempotencyHeader = strings.ToLower(name); !headerNamePattern.MatchString(name) {
			o.problemf(`IdempotencyHeader is %q; use a header name, such as "webhook-id"`, name)
		}
	})
}

// ResponseType sends a string result as text with this content type, instead of as JSON. It requires [Verify], and
// cannot be combined with [Encrypt].
func ResponseType(contentType string) HandlerOption {
	return handlerOption(func(o *handlerOptions) {
		if o.responseType = contentType; !mediaTypePattern.MatchString(contentType) {
			o.problemf(`ResponseType is %q; use a content type, such as "text/xml"`, contentType)
		}
	})
}

func (h *handler) isRaw() bool { return h.inputType == reflect.TypeFor[Raw]() }

func (h *handler) webhookManifest() webhookManifest {
	m := webhookManifest{IsRaw: h.isRaw(), IdempotencyHeader: h.idempotencyHeader, ResponseType: h.responseType}
	if h.verifier == nil {
		if h.responseType != "" {
			h.problemf("ResponseType requires Verify; add a verifier")
		}
		if h.idempotencyHeader != "" && h.target.Kind == KindRun {
			h.problemf("a workflow runs once per key, so IdempotencyHeader requires Verify; add a verifier")
		}
		return m
	}
	m.Verifies, m.QueuesUnverified = true, h.verifier.Queue
	for _, name := range h.verifier.SecretHeaders {
		if m.SecretHeaders = appendUnique(m.SecretHeaders, strings.ToLower(name)); !headerNamePattern.MatchString(name) {
			h.problemf(`SecretHeaders must contain header names, such as "x-gitlab-token"`)
		}
	}
	if slices.Contains(m.SecretHeaders, h.idempotencyHeader) {
		h.problemf("IdempotencyHeader names a secret header, whose value would be stored; use another header")
	}
	if len(h.schedules) > 0 {
		h.problemf("scheduled calls are not signed, so a Schedule cannot be combined with Verify; use a separate handler")
	}
	return m
}

// retainDeliveries sets a default that exceeds the three days for which providers retry.
func (m *handlerManifest) retainDeliveries(service manifestOptions) {
	own, inherited := &m.IdempotencyRetentionMs, service.IdempotencyRetentionMs
	if m.Kind == KindRun {
		own, inherited = &m.WorkflowRetentionMs, service.WorkflowRetentionMs
	}
	if week := (7 * 24 * time.Hour).Milliseconds(); m.Verifies && cmp.Or(*own, inherited) == nil {
		*own = &week
	}
}

const (
	verifySuffix   = ".verify" // follows the handler's name in a verification
	verifiedHeader = "x-holdfast-verified"
)

// errUnverified occurs if the registered manifest predates the verifier.
var errUnverified = &pauseError{incompatible: true, err: errors.New("the handler has a verifier, but the server did not verify this call. " +
	"Cancel the invocation. Then register the deployment again, and call the handler only with signed requests")}

// A verification is a session in which the server asks about one request. Nothing of it is stored.
type verification struct{ cancel context.CancelCauseFunc }

func (verification) Receive(wire.Message)                {}
func (v verification) Abort(cause *transport.AbortError) { v.cancel(cause) }

type webhookVerdict struct {
	OK     *bool   `json:"ok,omitempty"` // nil if the verifier failed
	ID     string  `json:"id,omitempty"`
	Reason *string `json:"reason,omitempty"`
}

func (r *runner) openVerification(start *wire.Start, name string, input *wire.Command, out transport.Sender) transport.Session {
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		var verdict webhookVerdict
		err := errGoexit
		defer func() {
			cancel(nil)
			message, _ := json.Marshal(verdict)
			out.Send(&wire.Error{Code: wire.CodeWebhookVerdict, Message: string(message)})
			if err != nil {
				// The server does not get the error, because it may contain a secret.
				r.logger.Error("holdfast: the verifier failed, so the request was not verified",
					"service", start.Service, "handler", name, "error", describeError(err).message)
			}
		}()
		err = catchPanic(func() (err error) {
			verdict, err = verifyWebhook(ctx, r.endpoint.lookup(start.Service, name), start.Key, input)
			return err
		})
	}()
	return verification{cancel}
}

func verifyWebhook(ctx context.Context, h *handler, key string, input *wire.Command) (webhookVerdict, error) {
	if h == nil || h.verifier == nil {
		return webhookVerdict{}, errors.New("the handler has no verifier. Register the deployment again")
	}
	request := &WebhookRequest{Body: input.Value, Key: key, Header: http.Header{}}
	for _, header := range input.Headers {
		switch header.Key {
		case "x-holdfast-received-at":
			ms, _ := strconv.ParseInt(header.Value, 10, 64)
			request.ReceivedAt = time.UnixMilli(ms)
		case "x-holdfast-url":
			request.URL = header.Value
		default:
			request.Header.Add(header.Key, header.Value)
		}
	}
	id, err := h.verifier.Verify(ctx, request)
	ok := err == nil
	if rejection := (*WebhookRejection)(nil); errors.As(err, &rejection) {
		reason := fmt.Sprintf("%.200s", rejection.Reason)
		return webhookVerdict{OK: &ok, Reason: &reason}, nil
	}
	// Encoding would replace invalid bytes, and give different deliveries the same ID.
	if ok && (!utf8.ValidString(id) || strings.ContainsFunc(id, func(r rune) bool { return unicode.IsControl(r) || r == 0xffff })) {
		err = errors.New("the delivery ID must consist of printable characters")
	}
	if err != nil {
		return webhookVerdict{}, err
	}
	return webhookVerdict{OK: &ok, ID: id}, nil
}
