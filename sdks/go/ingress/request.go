package ingress

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
)

type request struct {
	method string
	path   []string // unescaped segments
	query  string
	header http.Header
	body   []byte
	output encryption.Place // set if the response is the result of an invocation
	// repeatable is set if sending the request twice has the effect of sending it once.
	repeatable bool
	err        error // an invalid option
}

func get(path ...string) *request {
	return &request{method: http.MethodGet, path: path, repeatable: true}
}

func post(body any, path ...string) *request {
	r := &request{method: http.MethodPost, path: path, header: http.Header{"Content-Type": {"application/json"}}}
	var err error
	if r.body, err = value.Encode(body); err != nil {
		r.err = &Error{Code: CodeRequestInvalid, Message: fmt.Sprintf("cannot encode a value of type %T: %v", body, err), cause: err}
	}
	return r
}

// target returns what follows the base URL.
func (r *request) target() (string, error) {
	var target strings.Builder
	for _, segment := range r.path {
		// Proxies remove dot segments, even escaped ones, so the request would reach another key.
		if segment == "" || segment == "." || segment == ".." || !utf8.ValidString(segment) {
			return "", invalidRequest(`%q cannot be a key, scope, name or ID; use valid UTF-8 other than "", "." and ".."`, segment)
		}
		target.WriteString("/" + url.PathEscape(segment))
	}
	return target.String() + r.query, nil
}

// fetch sends a request to the ingress and decodes the response.
func fetch[T any](ctx context.Context, c *Client, r *request) (result T, err error) {
	// Check the type first, so that a handler does not run for a result that cannot be read.
	if _, err := value.Schema(reflect.TypeFor[T]()); err != nil {
		return result, invalidRequest("cannot decode results of type %s: %v", reflect.TypeFor[T](), err)
	}
	body, err := c.do(ctx, c.ingress, r)
	if err != nil {
		return result, err
	}
	var keys *encryption.Keyring
	if r.output.Kind != "" {
		keys = c.keys()
	}
	return decodeStored[T](keys, body, r.output, func() string {
		return fmt.Sprintf("the request succeeded, but its result is not a valid %s", reflect.TypeFor[T]())
	})
}

// doAdmin is like do, for the admin API. The subject names the caller in an error message.
func (c *Client) doAdmin(ctx context.Context, subject string, r *request) ([]byte, error) {
	if len(c.admin.urls) == 0 {
		return nil, invalidRequest("%s uses the admin API; pass ingress.Admin(url) to ingress.New", subject)
	}
	return c.do(ctx, c.admin, r)
}

// do returns the body of a successful response. It retries after "overloaded", which means that nothing was started.
func (c *Client) do(ctx context.Context, api *servers, r *request) ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	target, err := r.target()
	if err != nil {
		return nil, err
	}
	for retries := 0; ; retries++ {
		body, err := c.sendWithFailover(ctx, api, r, target)
		e, _ := err.(*Error)
		if e == nil || e.Code != CodeOverloaded || retries >= c.overloadRetries {
			return body, err
		}
		// The jitter keeps callers that were rejected together from returning together.
		select {
		case <-time.After(e.RetryAfter + rand.N(e.RetryAfter+1)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// sendWithFailover tries each server at most once.
func (c *Client) sendWithFailover(ctx context.Context, api *servers, r *request, target string) ([]byte, error) {
	count, first := int64(len(api.urls)), api.current.Load()
	for tried := int64(1); ; tried++ {
		index := (first + tried - 1) % count
		body, err := c.sendAndProbe(ctx, api, index, target, r)
		e, _ := err.(*Error)
		if e == nil || !isUnavailable(e) {
			return body, err
		}
		// Switch servers even if the context has ended. Otherwise, calls with short deadlines would stay on a dead machine.
		api.current.CompareAndSwap(index, (index+1)%count)
		if e.Code == CodeUnreachable && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if tried == count || !r.repeatable && mayHaveStarted(e) {
			return nil, err
		}
	}
}

// isUnavailable reports whether another server might succeed. A pause applies to all servers.
func isUnavailable(e *Error) bool {
	return e.Code == CodeUnreachable ||
		e.Status >= http.StatusBadGateway && e.Status <= http.StatusGatewayTimeout && !e.Final && e.Code != "paused"
}

func mayHaveStarted(e *Error) bool {
	var network *net.OpError
	if errors.As(e.cause, &network) && network.Op == "dial" {
		return false
	}
	return e.Code != "not-ready" && e.Code != "shutting-down"
}

// open returns the response before its body has been read.
func (c *Client) open(ctx context.Context, address, token string, r *request) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.method, address, bytes.NewReader(r.body))
	if err != nil {
		return nil, invalidRequest("%v", err)
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	maps.Copy(request.Header, r.header)
	// net/http repeats a request that has this header in its canonical spelling, but the server does not deduplicate by it.
	if values, ok := request.Header["X-Idempotency-Key"]; ok {
		delete(request.Header, "X-Idempotency-Key")
		request.Header[strings.ToLower("X-Idempotency-Key")] = values
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, unreachable(err)
	}
	return response, nil
}

func unreachable(err error) *Error {
	return &Error{Code: CodeUnreachable, Message: err.Error(), Hint: "Check the URL, and that the server is running.", cause: err}
}

func (c *Client) send(ctx context.Context, address, token string, r *request) ([]byte, error) {
	response, err := c.open(ctx, address, token, r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, unreachable(err)
	}
	if response.StatusCode/100 != 2 {
		return nil, errorFromResponse(response, body)
	}
	return body, nil
}

// isHeaderValue reports whether HTTP carries text unchanged. It would remove surrounding whitespace.
func isHeaderValue(text string) bool {
	return text == strings.Trim(text, " \t") && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}
