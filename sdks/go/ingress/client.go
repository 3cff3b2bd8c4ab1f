// Package ingress calls Holdfast handlers from outside a handler and manages schedules, through the server's HTTP API.
//
// A handler's failure is a [*holdfast.Error] for [errors.As], and [errors.Is] matches its code and the codes of its
// causes. Any other failed request returns an [*Error], or the error of the context. Cancelling the context stops
// waiting, but not the invocation.
//
// The client repeats a request only if that cannot run a handler twice. It retries a request that an overloaded server
// has rejected, and with [Failover] it tries the other servers. If a call ends with [CodeUnreachable] or
// [CodeOutcomeUnknown], the handler may have started. Use [IdempotencyKey] to make your own retries safe.
//
// Inside a handler, use the methods of the references instead, which record the call in the journal.
package ingress

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/internal/encryption"
)

// Client sends requests to a server or cluster. It is safe for concurrent use.
type Client struct {
	http            *http.Client
	ingress, admin  *servers
	scope           []string // the path segments that select the scope, if there is one
	overloadRetries int
	probeInterval   time.Duration
	keys            func() *encryption.Keyring // returns nil if values are not encrypted
	lacksKeys       bool                       // Encrypt received no keys
}

// servers are the addresses of one API. Requests go to the same server until it fails.
type servers struct {
	urls    []string
	probes  []probe // one for each of urls
	token   string
	current atomic.Int64 // an index of urls
}

// ClientOption configures a [Client].
type ClientOption func(*Client)

// Token authenticates requests to the ingress with a bearer token.
func Token(token string) ClientOption { return func(c *Client) { c.ingress.token = token } }

// Failover adds the ingress URLs of the other servers of a cluster. While a request waits, the client probes its server,
// and gives up on a server that has stopped responding after about ten seconds.
func Failover(urls ...string) ClientOption {
	return func(c *Client) { c.ingress.urls = append(c.ingress.urls, urls...) }
}

// Admin sets the URLs of the admin API, which [Invocation.Cancel] and schedules need.
func Admin(urls ...string) ClientOption {
	return func(c *Client) { c.admin.urls = append(c.admin.urls, urls...) }
}

// AdminToken authenticates requests to the admin API with a bearer token.
func AdminToken(token string) ClientOption { return func(c *Client) { c.admin.token = token } }

// HTTPClient sends requests with a copy of client that does not follow redirects. A call waits as long as its handler
// runs, so prefer a context's deadline to the client's Timeout.
func HTTPClient(client *http.Client) ClientOption { return func(c *Client) { c.http = client } }

// OverloadRetries sets how often a request is retried after an overloaded server has rejected it. The default is 2.
func OverloadRetries(n int) ClientOption { return func(c *Client) { c.overloadRetries = n } }

// New returns a client for the ingress at baseURL, such as "http://localhost:8080". It does not connect yet.
func New(baseURL string, options ...ClientOption) (*Client, error) {
	c := &Client{ingress: &servers{urls: []string{baseURL}}, admin: &servers{}, overloadRetries: 2, probeInterval: defaultProbeInterval, keys: noKeys}
	for _, option := range options {
		option(c)
	}
	if c.lacksKeys {
		return nil, invalidRequest("Encrypt has no keys; pass the result of NewKeyring or ParseKeyring")
	}
	for _, api := range []*servers{c.ingress, c.admin} {
		if api.token = strings.TrimSpace(api.token); !isHeaderValue(api.token) {
			return nil, invalidRequest("the token contains a control character; pass only the token")
		}
		api.probes = make([]probe, len(api.urls))
		for i, address := range api.urls {
			u, err := url.Parse(address)
			if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(address, "?#") {
				return nil, invalidRequest(`a server's URL is invalid; use a form such as "http://localhost:8080"`)
			}
			api.urls[i] = strings.TrimRight(address, "/")
		}
	}
	var client http.Client
	if c.http != nil {
		client = *c.http
	} else if shared, ok := http.DefaultTransport.(*http.Transport); ok {
		// With the default of two idle connections, concurrent calls would open a new connection almost every time.
		transport := shared.Clone()
		transport.MaxIdleConnsPerHost = transport.MaxIdleConns
		client.Transport = transport
	}
	// A redirect can turn a POST into a GET, which would call the handler without its input.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.http = &client
	return c, nil
}

// WithScope returns a client whose calls, workflows and promises belong to a scope, such as a tenant. Its requests
// fail if the scope is empty. It also creates and lists schedules in that scope, but all scopes share their names.
func (c *Client) WithScope(scope string) *Client {
	scoped := *c
	scoped.scope = []string{"scope", scope}
	return &scoped
}

// scopedPath returns the path segments of a route in the client's scope.
func (c *Client) scopedPath(segments ...string) []string {
	return slices.Concat([]string{"restate"}, c.scope, segments)
}

func invalidRequest(format string, args ...any) *Error {
	return &Error{Code: CodeRequestInvalid, Message: fmt.Sprintf(format, args...)}
}
