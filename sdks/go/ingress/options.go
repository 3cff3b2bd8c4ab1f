package ingress

import (
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"
)

// SendOption configures a request that does not wait for the result.
type SendOption interface{ apply(*request) }

// CallOption configures a call or a send.
type CallOption interface {
	SendOption
	isCallOption()
}

type sendOption func(*request)

func (f sendOption) apply(r *request) { f(r) }

type callOption func(*request)

func (f callOption) apply(r *request) { f(r) }
func (callOption) isCallOption()      {}

// Delay starts the invocation later.
func Delay(d time.Duration) SendOption {
	return sendOption(func(r *request) { r.query = "?delay=" + durationText(d) })
}

// IdempotencyKey makes a request safe to repeat. The server runs the handler once for each combination of handler,
// object key and idempotency key. The main handler of a workflow does not accept one, because it runs once per key.
func IdempotencyKey(key string) CallOption { return Header("Idempotency-Key", key) }

var headerName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

// Header sets a request header. The handler receives it if the server's setting ingress.storedHeaders allows it.
func Header(name, value string) CallOption {
	return callOption(func(r *request) {
		isKey := http.CanonicalHeaderKey(name) == "Idempotency-Key"
		switch {
		case isKey && value == "":
			r.err = invalidRequest("the idempotency key is empty; pass a key, or omit the option")
		case !headerName.MatchString(name) || !isHeaderValue(value):
			r.err = invalidRequest("the header %q has an invalid name, a control character or surrounding whitespace; encode the value", name)
		}
		r.header.Set(name, value)
		r.repeatable = r.repeatable || isKey
	})
}

// LimitKey selects the concurrency and rate limits that apply within the client's scope, such as "team/user".
func LimitKey(key string) CallOption { return Header("X-Restate-Limit-Key", key) }

// Priority treats the call as if it had arrived in its queue this many minutes earlier. It ranges from -10 to 10.
func Priority(priority int) CallOption { return queueOption("priority", strconv.Itoa(priority)) }

// ExpireAfter fails the call with the code "queue-expired" if it cannot start this long after it is due.
func ExpireAfter(d time.Duration) CallOption { return queueOption("expireAfter", durationText(d)) }

// Timeout cancels the invocation if it has not completed this long after it was due. The time in a queue counts.
func Timeout(d time.Duration) CallOption { return queueOption("timeout", durationText(d)) }

// Debounce delays the call. If a newer call of its group arrives first, the call fails with the code "superseded".
func Debounce(d time.Duration) CallOption { return queueOption("debounce", durationText(d)) }

// DebounceMax limits how long [Debounce] can postpone a series of calls.
func DebounceMax(d time.Duration) CallOption { return queueOption("debounceMax", durationText(d)) }

// SingletonDrop drops the call if another call of its group is in flight.
func SingletonDrop() CallOption { return queueOption("singleton", "drop") }

// SingletonReplace cancels the in-flight call of its group, and starts once that call has completed.
func SingletonReplace() CallOption { return queueOption("singleton", "replace") }

// Group subdivides the group for debouncing and singletons. By default, calls with the same handler, key, scope and limit
// key form a group.
func Group(name string) CallOption { return queueOption("group", url.PathEscape(name)) }

func queueOption(name, value string) CallOption {
	return callOption(func(r *request) {
		const header = "X-Holdfast-Queue"
		option := name + "=" + value
		if earlier := r.header.Get(header); earlier != "" {
			option = earlier + ", " + option
		}
		r.header.Set(header, option)
	})
}

// durationText rounds up to milliseconds. A negative duration, such as the time until a past instant, counts as zero.
func durationText(d time.Duration) string {
	ms := max(d, 0).Milliseconds()
	if d%time.Millisecond > 0 {
		ms++
	}
	return strconv.FormatInt(ms, 10) + "ms"
}
