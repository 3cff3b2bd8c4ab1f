package encryption

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/internal/value"
)

// The kinds of values. Their names are part of the stored format.
const (
	Input     = "input"
	Output    = "output"
	Step      = "step"
	State     = "state"
	Promise   = "promise"
	Awakeable = "awakeable"
	Signal    = "signal"
	Event     = "event"
	Stream    = "stream"
)

// IsKind reports whether kind is one of the constants above.
func IsKind(kind string) bool {
	return slices.Contains([]string{Input, Output, Step, State, Promise, Awakeable, Signal, Event, Stream}, kind)
}

// A Place is the location to which a value is bound, like TypeScript's ValuePlace. The fields that Kind does not use
// must be empty. The reader of an output may omit InvocationID, or all other fields.
type Place struct {
	Kind                               string
	Service, Handler, Key, Scope, Name string
	InvocationID                       string
	ID                                 string // of an awakeable
	Journal                            string // the random seed in hexadecimal, or the ticket of a transaction
	CompletionID                       uint32
}

// AwakeablePlace accepts an ID with or without the padding that some SDKs add.
func AwakeablePlace(id string) Place { return Place{Kind: Awakeable, ID: strings.TrimSuffix(id, "==")} }

// TicketPlace locates the result in a transaction's row. No step has the completion ID 0.
func TicketPlace(ticket string) Place { return Place{Kind: Step, Journal: ticket} }

// fields returns the names and JSON values of the place's fields, sorted by name.
func (p Place) fields() [][2]string {
	fields := make([][2]string, 0, 6)
	if p.Kind == Step {
		fields = append(fields, [2]string{"completionId", strconv.FormatUint(uint64(p.CompletionID), 10)})
	}
	add := func(name, text string, keepsEmpty bool) {
		if text != "" || keepsEmpty {
			fields = append(fields, [2]string{name, value.Quote(text)})
		}
	}
	add("handler", p.Handler, false)
	add("id", p.ID, false)
	add("invocationId", p.InvocationID, false)
	add("journal", p.Journal, false)
	add("key", p.Key, p.Service != "" || p.Kind == Event)
	add("kind", p.Kind, false)
	add("name", p.Name, p.Kind == State || p.Kind == Promise || p.Kind == Signal)
	add("scope", p.Scope, false)
	add("service", p.Service, false)
	return fields
}

// encode returns the text that is authenticated. It must equal TypeScript's byte for byte.
func (p Place) encode() string {
	text, separator := make([]byte, 0, 160), `[["`
	for _, field := range p.fields() {
		text = append(append(append(append(text, separator...), field[0]...), `",`...), field[1]...)
		separator = `],["`
	}
	return string(append(text, "]]"...))
}

// matches reports whether the encoded place of an output's writer has every field of p.
func (p Place) matches(written string) bool {
	var fields [][2]string
	if json.Unmarshal([]byte(written), &fields) != nil {
		return false
	}
	for i := range fields {
		fields[i][1] = value.Quote(fields[i][1])
	}
	return !slices.ContainsFunc(p.fields(), func(field [2]string) bool { return !slices.Contains(fields, field) })
}

// String names the value in an error. It omits keys and the IDs of awakeables, which can be sensitive.
func (p Place) String() string {
	switch p.Kind {
	case Input, Output:
		if p.Service == "" {
			return "the output of " + cmp.Or(p.InvocationID, "a call")
		}
		return "the " + p.Kind + " of " + p.Service + "/" + p.Handler
	case Step:
		if p.CompletionID == 0 {
			return "the stored result of a transaction"
		}
		return fmt.Sprintf("the result of a step (completion %d)", p.CompletionID)
	case Awakeable:
		return "the value of an awakeable"
	}
	return fmt.Sprintf("the %s %q", p.Kind, p.Name)
}
