package holdfast

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/internal/wire"
)

// A CallOption configures a call or a send from a handler. [Timeout] is a call option too: it cancels the callee
// if that has not completed so long after it was due.
type CallOption interface{ applyCall(*callConfig) error }

type callConfig struct {
	target  wire.Target
	headers map[string]string
	delay   wire.Opt[time.Duration]
	queue   map[string]string
	undo    *callUndo
}

func (c *callConfig) newCommand(kind wire.Type) *wire.Command {
	meta := wire.Meta{HasUndo: c.undo != nil}
	return &wire.Command{Type: kind, Meta: meta, Target: c.target, Headers: sortedPairs(c.headers), Queueing: c.queueing()}
}

type callOptionFunc func(*callConfig) error

func (f callOptionFunc) applyCall(c *callConfig) error { return f(c) }

func configureCall(target Target, key string, options []CallOption) (*callConfig, error) {
	c := &callConfig{target: wire.Target{Service: target.Service, Handler: target.Handler, Key: key}}
	for _, option := range options {
		if err := option.applyCall(c); err != nil {
			return c, err
		}
	}
	switch {
	case key == "" && target.Kind != KindPlain:
		return c, errors.New("the key must not be empty")
	case c.target.LimitKey != "" && c.target.Scope == "":
		return c, errors.New("LimitKey requires Scope")
	}
	return c, nil
}

// Delay makes a send start after d.
func Delay(d time.Duration) CallOption {
	return callOptionFunc(func(c *callConfig) error {
		c.delay = wire.Some(d)
		return nil
	})
}

// WithIdempotencyKey makes all calls of the handler with this key share one invocation. A handler's own calls
// happen exactly once without it.
func WithIdempotencyKey(key string) CallOption {
	return callOptionFunc(func(c *callConfig) error {
		if c.target.IdempotencyKey = key; key == "" {
			return errors.New("the idempotency key is empty. Omit it, or pass one that identifies this call")
		}
		return nil
	})
}

// Header adds a header that the callee can read.
func Header(name, value string) CallOption {
	return callOptionFunc(func(c *callConfig) error {
		if c.headers == nil {
			c.headers = map[string]string{}
		}
		c.headers[name] = value
		return nil
	})
}

var (
	scopePattern    = regexp.MustCompile(`^[\w.-]{1,36}$`)
	limitKeyPattern = regexp.MustCompile(`^[\w.-]{1,36}(/[\w.-]{1,36})?$`)
)

// Scope sets the namespace of the callee's key, idempotency key and limits.
func Scope(scope string) CallOption {
	return callOptionFunc(func(c *callConfig) error {
		if c.target.Scope = scope; !scopePattern.MatchString(scope) {
			return errors.New(`a scope must have 1 to 36 letters, digits, "_", "." or "-"`)
		}
		return nil
	})
}

// LimitKey subdivides the [Scope] for limit rules. It has the form "a" or "a/b".
func LimitKey(key string) CallOption {
	return callOptionFunc(func(c *callConfig) error {
		if c.target.LimitKey = key; !limitKeyPattern.MatchString(key) {
			return errors.New(`a limit key must have one or two parts of 1 to 36 letters, digits, "_", "." or "-"`)
		}
		return nil
	})
}

// queueOption is one of the options that a replay does not compare, so that a release may change them.
func queueOption(name, value string, isValid bool, requirement string) CallOption {
	return callOptionFunc(func(c *callConfig) error {
		if !isValid {
			return fmt.Errorf("the option %s must be %s", name, requirement)
		}
		if c.queue == nil {
			c.queue = map[string]string{}
		}
		c.queue[name] = value
		return nil
	})
}

func queueDuration(name string, d, least time.Duration) CallOption {
	isValid := d >= least && d <= 366*24*time.Hour
	return queueOption(name, fmt.Sprint(ceilMs(d), "ms"), isValid, fmt.Sprintf("between %v and one year", least))
}

func (c *callConfig) queueing() string {
	if c.queue == nil {
		return ""
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(c.queue)) {
		parts = append(parts, name+"="+strings.ReplaceAll(url.QueryEscape(validText(c.queue[name])), "+", "%20"))
	}
	return strings.Join(parts, ", ")
}

func (t TimeoutOption) applyCall(c *callConfig) error {
	return queueDuration("timeout", time.Duration(t), time.Millisecond).applyCall(c)
}

// Priority queues the call as if it had arrived that many minutes earlier. It ranges from -10 to 10.
func Priority(priority int) CallOption {
	return queueOption("priority", strconv.Itoa(priority), priority >= -10 && priority <= 10, "between -10 and 10")
}

// ExpireAfter fails the call with the code "queue-expired" if it has not started d after it was due.
func ExpireAfter(d time.Duration) CallOption { return queueDuration("expireAfter", d, 0) }

// Debounce delays the call by d. If a newer call of its [Group] arrives first, it fails with the code "superseded".
func Debounce(d time.Duration) CallOption { return queueDuration("debounce", d, 0) }

// DebounceMax limits how long [Debounce] can postpone a series of calls.
func DebounceMax(d time.Duration) CallOption { return queueDuration("debounceMax", d, 0) }

// SingletonDrop drops the call while another one of its [Group] is in flight.
func SingletonDrop() CallOption { return queueOption("singleton", "drop", true, "") }

// SingletonReplace cancels the call of its [Group] that is in flight, and starts once that has completed.
func SingletonReplace() CallOption { return queueOption("singleton", "replace", true, "") }

// Group subdivides the calls with the same handler, key, scope and limit key, for debouncing and singletons.
func Group(name string) CallOption {
	return queueOption("group", name, name != "" && len(name) <= 1024, "1 to 1,024 bytes long")
}
