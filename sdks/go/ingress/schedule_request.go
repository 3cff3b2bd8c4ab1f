package ingress

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"unicode/utf8"

	"holdfast"
	"holdfast/internal/schedulebridge"
)

// scheduleRequest sends body, unless it is nil, as plain JSON. An input inside it is already encoded as a value, so
// [post] would escape its tags.
func scheduleRequest(method string, body any, path ...string) *request {
	r := &request{method: method, path: append([]string{"schedules"}, path...)}
	if body != nil {
		r.header = http.Header{"Content-Type": {"application/json"}}
		var err error
		if r.body, err = json.Marshal(body); err != nil {
			r.err = invalidRequest("cannot encode the request: %v", err)
		}
	}
	return r
}

// withInput adds the field "input" to the body of r, a JSON object without that field. Marshaling the input would
// remove the marks of its large integers, which are whitespace.
func (r *request) withInput(input []byte) *request {
	if len(input) == 0 || r.err != nil {
		return r
	}
	rest := r.body[1:]
	if len(rest) > 1 {
		rest = slices.Concat([]byte(","), rest)
	}
	r.body = slices.Concat([]byte(`{"input":`), input, rest)
	return r
}

func fetchScheduleJSON[T any](ctx context.Context, c *Client, r *request) (result T, err error) {
	body, err := c.doAdmin(ctx, "managing schedules", r)
	if err != nil {
		return result, err
	}
	if err := json.Unmarshal(body, &result); err != nil {
		return result, &Error{Code: CodeUnexpectedResponse, Message: "cannot read the admin API's response: " + err.Error(), cause: err}
	}
	return result, nil
}

func encodeSchedule(schedule holdfast.Schedule) (settings schedulebridge.Settings, err error) {
	if len(schedule.RenamedFrom) > 0 {
		return settings, invalidRequest("RenamedFrom applies only to a schedule that is declared in code; leave it unset")
	}
	for _, key := range []string{schedule.Key, schedule.Scope, schedule.LimitKey} {
		// JSON would replace the invalid bytes, so the runs would reach another key.
		if !utf8.ValidString(key) {
			return settings, invalidRequest("%q cannot be a key or scope; use valid UTF-8", key)
		}
	}
	if settings, err = schedulebridge.Encode(schedule); err != nil {
		return settings, &Error{Code: CodeScheduleInvalid, Message: "the schedule is invalid: " + err.Error(), cause: err}
	}
	return settings, nil
}

// scheduleScope combines the scope of a schedule or filter with that of the client.
func (c *Client) scheduleScope(scope string) (string, error) {
	switch {
	case c.scope == nil:
		return scope, nil
	case c.scope[1] == "":
		return "", invalidRequest("the client's scope is empty; pass a name to WithScope")
	case scope != "" && scope != c.scope[1]:
		return "", invalidRequest("Scope is %q, but the client has the scope %q; leave Scope unset", scope, c.scope[1])
	}
	return c.scope[1], nil
}
