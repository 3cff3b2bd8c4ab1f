package transport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/internal/wire"
)

const (
	nativePath        = "/holdfast/v1"
	upgradeToken      = "holdfast/1"
	manifestMediaType = "application/vnd.holdfast.manifest.v1+json"

	headerInstance       = "Holdfast-Instance"
	headerTerm           = "Holdfast-Term"
	headerSignature      = "Holdfast-Signature"
	headerChannel        = "Holdfast-Channel"
	headerAcceptsOptions = "Holdfast-Accepts-Options"

	defaultMaxSessions = 10_000
	reasonNewLeader    = "another server is now the leader of this cluster"
)

// Config configures a [Handler]. Apart from the first four, the fields are those of the public ServeConfig.
type Config struct {
	Runner   Runner
	Manifest []byte
	// OlderManifest, if set, is for a server that does not declare to support takesNewSeeds.
	OlderManifest []byte
	// NegotiatedFields lists the manifest's fields that a server must declare to support.
	NegotiatedFields []string

	BasePath            string
	IdentityKeys        []string
	IdentityAuthorities []string
	MaxSessions         int
	MaxFrameBytes       int
	Logger              *slog.Logger
}

func (c *Config) logger() *slog.Logger { return cmp.Or(c.Logger, slog.Default()) }

// Handler serves discovery, health checks and the upgrade to the native protocol.
type Handler struct {
	config   Config
	verifier *verifier // nil if requests need no signature
	instance string    // lets servers distinguish replicas that share an address

	mu          sync.Mutex
	connections map[*connection]struct{}
	terms       terms
	closing     bool

	rejectionLoggedAt time.Time
}

// NewHandler validates config and applies its defaults.
func NewHandler(config Config) (*Handler, error) {
	if config.MaxSessions < 0 || config.MaxFrameBytes < 0 {
		return nil, errors.New("MaxSessions and MaxFrameBytes must not be negative. Use 0 for the default")
	}
	config.MaxSessions = cmp.Or(config.MaxSessions, defaultMaxSessions)
	config.MaxFrameBytes = cmp.Or(config.MaxFrameBytes, wire.DefaultMaxBody)
	config.BasePath = strings.TrimSuffix("/"+strings.Trim(config.BasePath, "/"), "/")
	h := &Handler{config: config, instance: rand.Text(), connections: make(map[*connection]struct{})}
	if config.IdentityKeys != nil || config.IdentityAuthorities != nil {
		var err error
		if h.verifier, err = newVerifier(config.IdentityKeys, config.IdentityAuthorities); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// BasePath returns the prefix of all routes: "", or a path without a final slash.
func (h *Handler) BasePath() string { return h.config.BasePath }

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	base := h.config.BasePath
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		reject(w, http.StatusMethodNotAllowed, "This endpoint serves handlers to a Holdfast server and does not accept calls. "+
			"Send calls to the server's ingress (port 8080 by default).")
	case r.URL.Path == base+"/discover":
		h.discover(w, r)
	case r.URL.Path == base+"/health":
		h.health(w)
	case r.URL.Path == base+nativePath:
		h.upgrade(w, r)
	default:
		reject(w, http.StatusNotFound, fmt.Sprintf(
			"not found. This is a Holdfast endpoint: it serves %[1]s/discover, %[1]s/health, and the native protocol at %[1]s%[2]s",
			base, nativePath))
	}
}

func (h *Handler) health(w http.ResponseWriter) {
	h.mu.Lock()
	closing := h.closing
	h.mu.Unlock()
	if closing {
		respond(w, http.StatusServiceUnavailable, "application/json", []byte(`{"status":"closing"}`))
	} else {
		respond(w, http.StatusOK, "application/json", []byte(`{"status":"ok"}`))
	}
}

func (h *Handler) discover(w http.ResponseWriter, r *http.Request) {
	if h.verifier != nil {
		if _, err := h.verifier.verify(r, time.Now()); err != nil {
			h.rejectUnauthorized(w, r, err)
			return
		}
	}
	options := r.Header.Get(headerAcceptsOptions)
	accepted := strings.FieldsFunc(options, func(r rune) bool { return r == ',' || r == ' ' })
	missing := slices.DeleteFunc(slices.Clone(h.config.NegotiatedFields), func(f string) bool { return slices.Contains(accepted, f) })
	var problem string
	switch {
	case len(missing) > 0:
		problem = "does not support these manifest fields: " + strings.Join(missing, ", ")
	case options == "" && strings.Contains(r.Header.Get("Accept"), manifestMediaType):
		problem = "is too old for the Go SDK"
	case h.config.OlderManifest != nil && !slices.Contains(accepted, "takesNewSeeds"):
		respond(w, http.StatusOK, manifestMediaType, h.config.OlderManifest)
		return
	default:
		respond(w, http.StatusOK, manifestMediaType, h.config.Manifest)
		return
	}
	message := "The server that requested /discover " + problem + ". Upgrade the server."
	h.config.logger().Warn("holdfast: " + message) // A server reports only the status of the response.
	reject(w, http.StatusUpgradeRequired, message)
}

func (h *Handler) upgrade(w http.ResponseWriter, r *http.Request) {
	if protocol := r.Header.Get("Upgrade"); !strings.EqualFold(protocol, upgradeToken) {
		reject(w, http.StatusUpgradeRequired, fmt.Sprintf("this path requires an upgrade to %s, not %q", upgradeToken, protocol))
		return
	}
	c := newConnection(&h.config)
	c.engine, c.term = r.Header.Get(headerInstance), parseTerm(r.Header.Get(headerTerm))
	h.mu.Lock()
	status, reason := h.rejection(c)
	h.mu.Unlock()
	if status != 0 {
		reject(w, status, reason)
		return
	}
	response := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + upgradeToken + "\r\n"
	var key []byte
	if h.verifier != nil {
		var share string
		var err error
		if share, key, err = h.authenticate(c, r); err != nil {
			h.rejectUnauthorized(w, r, err)
			return
		}
		response += headerChannel + ": " + share + "\r\n"
	}
	if c.engine != "" {
		response += headerInstance + ": " + h.instance + "\r\n"
	}
	socket, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		message := "the native protocol needs an HTTP/1.1 connection that can be hijacked. " +
			"Add an Unwrap method to middleware that wraps the http.ResponseWriter"
		h.config.logger().Error("holdfast: "+message, "error", err)
		reject(w, http.StatusInternalServerError, message)
		return
	}
	c.socket, c.out = socket, []byte(response+"\r\n")
	if !h.admit(c) {
		socket.Close()
		return
	}
	head, _ := buffered.Peek(buffered.Reader.Buffered())
	input := io.MultiReader(bytes.NewReader(bytes.Clone(head)), idleReader{socket})
	if key != nil {
		input = newRecordReader(input, key)
	}
	go func() {
		c.serve(input)
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.connections, c)
	}()
}

func (h *Handler) authenticate(c *connection, r *http.Request) (share string, key []byte, err error) {
	signed, err := h.verifier.verify(r, time.Now())
	if err != nil {
		return "", nil, err
	}
	own, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return "", nil, err
	}
	c.isSigned, c.deployment = true, signed.deployment
	return exchangeKeys(own, signed)
}

// rejection returns the status with which to reject a connection, or 0. It requires h.mu.
func (h *Handler) rejection(c *connection) (status int, reason string) {
	switch {
	case h.closing:
		return http.StatusServiceUnavailable, reasonShutdown
	case h.terms.isOver(c.term):
		return http.StatusConflict, reasonNewLeader
	}
	return 0, ""
}

// admit registers an authenticated connection, unless a shutdown or a newer leader has overtaken its upgrade.
func (h *Handler) admit(c *connection) bool {
	// The first AtWork list must precede all other frames, and a shutdown can queue one once c is registered. The
	// list includes the attempts of other servers, which may be this server before a restart. They are collected
	// first, because an attempt that ends meanwhile leaves its running steps to the Runner.
	if c.engine != "" {
		var ids []string
		for _, other := range h.snapshot() {
			if other.engine != c.engine {
				ids = append(ids, other.openInvocations()...)
			}
		}
		ids = append(ids, h.config.Runner.AtWork()...)
		c.queueAtWork(ids, h.config.MaxSessions) // No other goroutine knows c yet.
	}
	c.scheduleWrite(false)

	h.mu.Lock()
	if status, _ := h.rejection(c); status != 0 {
		h.mu.Unlock()
		return false
	}
	h.terms.begin(c.term)
	var former []*connection
	for other := range h.connections {
		if h.terms.isOver(other.term) {
			former = append(former, other)
		}
	}
	h.connections[c] = struct{}{}
	h.mu.Unlock()
	// The messages of former leaders may still be in flight.
	for _, other := range former {
		other.destroy(reasonNewLeader)
	}
	return true
}

func (h *Handler) snapshot() []*connection {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.connections))
}

// Shutdown rejects new connections and attempts, and waits until the open attempts have ended or ctx is done. It
// then aborts the remaining attempts and closes all connections. It returns the error of ctx if any remained.
func (h *Handler) Shutdown(ctx context.Context) error {
	h.mu.Lock()
	h.closing = true
	h.mu.Unlock()
	connections := h.snapshot()
	for _, c := range connections {
		c.drain()
	}
	for _, c := range connections {
		select {
		case <-c.drained:
		case <-ctx.Done():
		}
	}
	aborted := 0
	for _, c := range connections {
		aborted += c.end(reasonShutdown)
		defer time.AfterFunc(closeTimeout, func() { c.socket.Close() }).Stop()
	}
	for _, c := range connections {
		<-c.done
	}
	if aborted > 0 {
		return ctx.Err()
	}
	return nil
}

func respond(w http.ResponseWriter, status int, mediaType string, body []byte) {
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	w.Write(body)
}

func reject(w http.ResponseWriter, status int, message string) {
	body, _ := json.Marshal(map[string]string{"message": message})
	respond(w, status, "application/json", body)
}

// rejectUnauthorized logs at most once a minute, because any client can cause it.
func (h *Handler) rejectUnauthorized(w http.ResponseWriter, r *http.Request, reason error) {
	h.mu.Lock()
	mustLog := time.Since(h.rejectionLoggedAt) >= time.Minute
	if mustLog {
		h.rejectionLoggedAt = time.Now()
	}
	h.mu.Unlock()
	if mustLog {
		h.config.logger().Warn("holdfast: rejected a request without a valid signature; further rejections are not logged for a minute",
			"from", r.RemoteAddr, "error", reason)
	}
	reject(w, http.StatusUnauthorized, "this endpoint accepts requests only from servers whose key is in IdentityKeys: "+reason.Error())
}
