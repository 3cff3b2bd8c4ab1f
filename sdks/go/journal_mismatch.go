package holdfast

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// compareCommands reports whether a command repeats the recorded one. If both have the same type and name, it also
// describes the difference. It ignores times, queue options and the results of state reads. With
// encryption it also ignores values, whose bytes vary, and whose content must not appear in an error.
func (s *session) compareCommands(recorded, now *wire.Command) (difference string, ok bool) {
	if recorded.Type != now.Type || recorded.Name != validText(now.Name) {
		return "", false
	}
	text := func(field, a, b string) {
		if difference == "" && a != b && a != validText(b) {
			difference = formatTextDifference(field, a, b)
		}
	}
	number := func(field string, a, b uint32) {
		if difference == "" && a != b {
			difference = formatDifference(field, a, b)
		}
	}
	payload := func(a, b []byte) {
		if s.keyring == nil && !value.Same(now.ValueType, a, b) {
			text("value", string(a), string(b))
		}
	}
	text("service", recorded.Target.Service, now.Target.Service)
	text("handler", recorded.Target.Handler, now.Target.Handler)
	text("key", recorded.Target.Key, now.Target.Key)
	text("key", recorded.Key, now.Key)
	if a, b := recorded.Stream, now.Stream; b != nil {
		text("stream", a.Key, b.Key)
		text("scope", a.Scope, b.Scope)
	}
	if a, b := recorded.Event, now.Event; b != nil {
		text("event", a.Name, b.Name)
		text("key", a.Key, b.Key)
		text("scope", a.Scope, b.Scope)
		text("event ID", recorded.ID, now.ID)
	}
	text("target", recorded.ID, now.ID)
	text("signal", recorded.SignalName, now.SignalName)
	number("signal", recorded.SignalIndex, now.SignalIndex)
	payload(recorded.Value, now.Value)
	if now.Type != wire.TypeGetEagerState {
		text("failure", describeFailure(recorded.Result), describeFailure(now.Result))
		payload(recorded.Result.Value, now.Result.Value)
	}
	if len(recorded.Headers)+len(now.Headers) > 0 {
		text("headers", describeHeaders(recorded.Headers), describeHeaders(now.Headers))
	}
	text("idempotency key", recorded.Target.IdempotencyKey, now.Target.IdempotencyKey)
	text("scope", recorded.Target.Scope, now.Target.Scope)
	text("limit key", recorded.Target.LimitKey, now.Target.LimitKey)
	number("completion ID", recorded.InvocationIDCompletionID, now.InvocationIDCompletionID)
	number("completion ID", recorded.CompletionID, now.CompletionID)
	number("cancelled call", recorded.Call, now.Call)
	return difference, difference == ""
}

func describeFailure(result wire.Result) string {
	if result.Kind != wire.ResultFailure {
		return ""
	}
	return fmt.Sprint(result.Failure.Code, " ", result.Failure.Message)
}

func describeHeaders(headers []wire.Pair) string {
	lines := make([]string, len(headers))
	for i, header := range headers {
		lines[i] = fmt.Sprintf("%q: %q", validText(header.Key), validText(header.Value))
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

func formatDifference(field string, recorded, now any) string {
	return fmt.Sprintf("%s: recorded %v, now %v", field, recorded, now)
}

// formatTextDifference shows the part of two long texts in which they differ.
func formatTextDifference(field, recorded, now string) string {
	const excerptLength, contextLength = 120, 40
	common := 0
	for common < min(len(recorded), len(now)) && recorded[common] == now[common] {
		common++
	}
	excerpt := func(text string) string {
		if from := common - contextLength; from > 0 && max(len(recorded), len(now)) > excerptLength {
			text = "…" + text[from:]
		}
		if len(text) > excerptLength {
			text = text[:excerptLength] + "…"
		}
		return cmp.Or(validText(text), "(none)")
	}
	return formatDifference(field, excerpt(recorded), excerpt(now))
}

var commandVerbs = map[wire.Type]string{
	wire.TypeRun: "run", wire.TypeSleep: "sleep", wire.TypeCall: "call", wire.TypeOneWayCall: "send",
	wire.TypeGetPromise: "promise", wire.TypePeekPromise: "promise.peek", wire.TypeCompletePromise: "promise.resolve",
	wire.TypeGetEagerState: "state.get", wire.TypeGetLazyState: "state.get", wire.TypeSetState: "state.set",
	wire.TypeGetEagerStateKeys: "state.keys", wire.TypeGetLazyStateKeys: "state.keys",
	wire.TypeClearState: "state.clear", wire.TypeClearAllState: "state.clearAll",
	wire.TypeSendSignal: "sendSignal", wire.TypeAttachInvocation: "attach", wire.TypeReschedule: "reschedule",
	wire.TypeCompleteAwakeable: "resolveAwakeable", wire.TypeEndCalls: "fail", wire.TypeOutput: "return",
	wire.TypeWriteStream: "stream.write", wire.TypeEmitEvent: "emit", wire.TypeRequestEvent: "waitFor",
	wire.TypeCancelCalls: "cancel call",
}

// describeCommand returns a text such as `run "migrate"`.
func describeCommand(c *wire.Command) string {
	verb := cmp.Or(commandVerbs[c.Type], c.Type.String())
	switch {
	case c.Target.Service != "" && c.Target.Key != "":
		return verb + " " + c.Target.Service + "/" + c.Target.Key + "/" + c.Target.Handler
	case c.Target.Service != "":
		return verb + " " + c.Target.Service + "/" + c.Target.Handler
	case c.Stream != nil:
		return verb + " " + strconv.Quote(c.Stream.Key)
	case c.Event != nil:
		return verb + " " + c.Event.Name + " " + strconv.Quote(c.Event.Key)
	case c.Type == wire.TypeSendSignal:
		return verb + " " + cmp.Or(c.SignalName, "cancel") + " to " + c.ID
	case c.ID != "":
		return verb + " " + c.ID
	case c.Key != "" || c.Name != "":
		return verb + " " + strconv.Quote(cmp.Or(c.Key, c.Name))
	}
	return verb
}

// failMismatch ends the attempt because the code issues another command than the recorded one, or else waits.
func (s *session) failMismatch(command *wire.Command, waitsFor, difference string) {
	if s.check != nil {
		s.check.mismatched(command, waitsFor, difference)
		return
	}
	start, recorded, index := s.start, s.peek(), s.commandIndex+1
	was := describeCommand(recorded)
	now := "wait for " + waitsFor + " without issuing the recorded command"
	cause := "the code has changed: " + was + " was removed, or moved after the wait."
	if command != nil {
		is := describeCommand(command)
		now = is + formatCallSite(command.CallSite)
		switch {
		case is != was && slices.ContainsFunc(s.recorded, func(c *wire.Command) bool { return describeCommand(c) == is }):
			cause = "the code has changed: " + was + " was removed, or moved after " + is + "."
		case difference != "":
			cause = "the command's arguments, or the values that precede it, are now computed differently."
		default:
			cause = "the code has changed: " + is + " was inserted before " + was + ", or has replaced it."
		}
	}
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	id, recordedOn := start.InvocationID, cmp.Or(start.RecordedOn, start.Deployment)
	line("The code of %s/%s no longer matches the journal of %s, at command %d.", start.Service, start.Handler, id, index)
	line("  recorded: %s%s\n  now:      %s", was, formatCallSite(recorded.CallSite), now)
	var details wire.Opt[string]
	// The message is logged and shown to viewers, so it names a payload's field without its values.
	if field, values, _ := strings.Cut(difference, ": "); field == "value" || field == "headers" || field == "failure" {
		difference, details = field, wire.Some(values)
	}
	if difference != "" {
		line("  difference in %s", difference)
	}
	line("Recorded on deployment %s, running on %s.\nLikely cause: %s", recordedOn, start.Deployment, cause)
	if recordedOn == start.Deployment {
		line("If the code has not changed, the handler depends on something that is not recorded, such as a clock, a random number, " +
			"the order of a map or a global variable.")
		// The journal does not say whether a deferred function issued a command.
		line("If a defer statement issued the recorded command, it ran before a retry. Use Defer instead, and restart this invocation.\nSuggested fixes:")
		line("  1. Restore the previous code. The invocation resumes on its next attempt, but invocations that started on the current code can then fail with the same mismatch")
		line("  2. Change the code to issue the recorded command at this point again. If the invocation is paused, run: holdfast invocations resume %s", id)
	} else {
		line("Suggested fixes:\n  1. Resume the invocation on its original deployment: holdfast invocations resume %s --on %s", id, recordedOn)
		line("  2. Deploy code that issues the recorded command at this point again, then run: holdfast invocations resume %s --on latest", id)
	}
	fmt.Fprintf(&text, "  3. Restart with the same input, which repeats the recorded steps: holdfast invocations kill %s && holdfast invocations restart %[1]s", id)
	s.endWithError(&wire.Error{
		Code:                wire.CodeJournalMismatch,
		Message:             text.String(),
		Details:             details,
		RelatedCommandIndex: wire.Some(index),
		RelatedCommandName:  wire.Opt[string]{Value: recorded.Name, Set: recorded.Name != ""},
		RelatedCommandType:  wire.Some(uint32(recorded.Type)),
	}, abortSteps)
}

func formatCallSite(site string) string {
	if site == "" {
		return ""
	}
	return " (" + site + ")"
}
