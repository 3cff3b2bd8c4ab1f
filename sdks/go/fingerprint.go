package holdfast

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// receivedValues fingerprints everything that a handler has received: its caller's fingerprint, its input, and the
// results and state that it has read. A handler is deterministic, so equal fingerprints before and after a restore
// mean the same work. A difference only causes a question, so a value is left out only if it differs after every
// restore: a ticket, or the ID of a callee.
//
// Fingerprints are stored in users' databases. A change to their computation causes questions after a restore.
//
// The session's lock guards the fields that change. The session's methods in this file do nothing without a restore
// window, and take the lock unless they say otherwise.
type receivedValues struct {
	rules     *wire.CommitHistoryRules
	startedAt time.Time

	sequence digest    // of the values in the order in which they were read
	set      [4]uint64 // the sum of their digests, which does not depend on that order
	starts   int       // the calls, sends and events, whose number keeps one from taking the commit of an equal one
	links    []string  // the current value of rules.Links
	input    string    // a line of evidence
	results  []string  // likewise, for the last results

	known sqlbridge.KnownCommits // only after a restore
}

const (
	maxEvidenceResults = 5
	maxStepPathLength  = 500
)

type digest [sha256.Size]byte

func digestOf(data []byte, labels ...any) (sum digest) {
	hash := sha256.New()
	for _, label := range labels {
		text := fmt.Sprint(label)
		fmt.Fprintf(hash, "%d:%s", len(text), text)
	}
	hash.Write([]byte{';'})
	hash.Write(data)
	hash.Sum(sum[:0])
	return sum
}

func (r *receivedValues) add(item digest) {
	r.sequence = sha256.Sum256(append(r.sequence[:], item[:]...))
	for i := range r.set {
		r.set[i] += binary.BigEndian.Uint64(item[8*i:])
	}
}

func (r *receivedValues) addEvidence(line string) {
	if r.results = append(r.results, line); len(r.results) > maxEvidenceResults {
		r.results = slices.Delete(r.results, 0, 1)
	}
}

// trackReceivedValues requires the lock.
func (s *session) trackReceivedValues() {
	start := s.start
	if start.CommitHistory == "" {
		return
	}
	rules, err := wire.ParseCommitHistoryRules(start.CommitHistory)
	if err != nil {
		s.failProtocol(err.Error())
		return
	}
	s.received = &receivedValues{rules: rules, links: rules.Links, startedAt: time.Now()}
	s.received.add(digestOf(nil, rules.Context, start.Service, start.Handler, start.Key, start.Scope))
}

// receiveInput adds the decrypted input, or one part of it.
func (s *session) receiveInput(data []byte) {
	r := s.received
	if r == nil {
		return
	}
	label := "input"
	if s.start.Key != "" {
		label += " for key " + value.Quote(s.start.Key)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The order of a batch is part of the input, so each digest covers the earlier parts.
	r.add(digestOf(data, "input", hex.EncodeToString(r.sequence[:])))
	if r.input == "" {
		r.input = s.evidenceLine(label, data)
	}
}

// receiveValue adds decrypted data that the handler has read from op.
func (s *session) receiveValue(op *operation, data []byte) {
	if s.received != nil {
		s.receiveOutcome(op, "value", data)
	}
}

// receiveStatus adds a result that the handler has read without a value: its failure, or that it has none.
func (s *session) receiveStatus(op *operation) {
	if s.received == nil {
		return
	}
	if op.result.Kind != wire.ResultFailure {
		s.receiveOutcome(op, "none", []byte("none"))
		return
	}
	s.receiveOutcome(op, "failure", comparableFailure(*op.result.Failure))
}

// comparableFailure describes everything that a handler can read from a failure. The other metadata, such as the stack,
// can differ between equal failures.
func comparableFailure(f wire.Failure) []byte {
	e := fromFailure(f)
	text := fmt.Appendf(nil, "failed with %d: %s; %q %q %q %q %s", e.Status, e.Message, e.Name, e.Code, e.CancelReason, e.AbandonedSteps, e.Data)
	for cause := e.cause; cause != nil; cause = errors.Unwrap(cause) {
		text = fmt.Appendf(text, "; cause %q", cause)
		if coded, ok := cause.(*Error); ok {
			text = fmt.Appendf(text, " %q %q", coded.Name, coded.Code)
		}
	}
	return text
}

// receiveStateKeys returns its argument.
func (s *session) receiveStateKeys(keys []string) []string {
	if s.received != nil {
		s.receiveOutcome(&operation{command: &wire.Command{Type: wire.TypeGetEagerStateKeys}}, "keys", fmt.Appendf(nil, "%q", keys))
	}
	return keys
}

func (s *session) receiveOutcome(op *operation, kind string, data []byte) {
	label := op.fingerprintLabel()
	item, line := digestOf(data, label, kind), s.evidenceLine(label, data)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received.add(item)
	s.received.addEvidence(line)
}

// receiveChoice adds the operation that Select has chosen. It requires the lock.
func (s *session) receiveChoice(op *operation, index int) {
	if r := s.received; r != nil {
		label := op.fingerprintLabel()
		r.add(digestOf(nil, "choice", label, op.key.id))
		// Waits for one signal differ only in their index. The set omits it, because it depends on the earlier choices.
		r.sequence = digestOf(r.sequence[:], index)
		r.addEvidence("first result: " + sqlbridge.Excerpt([]byte(label)))
	}
}

// fingerprintLabel is the same for eager and lazy reads, and has no invocation ID.
func (op *operation) fingerprintLabel() string {
	c := op.command
	switch {
	case op.signal != nil:
		return "signal " + value.Quote(op.signal.name)
	case c == nil:
		return "awakeable"
	}
	switch c.Type {
	case wire.TypeRun:
		return "run " + value.Quote(c.Name)
	case wire.TypeCall, wire.TypeOneWayCall:
		return "call " + value.Quote(c.Target.Service+"/"+c.Target.Handler)
	case wire.TypeGetEagerState, wire.TypeGetLazyState:
		return "state " + value.Quote(c.Key)
	case wire.TypeGetEagerStateKeys:
		return "state keys"
	case wire.TypeGetPromise, wire.TypePeekPromise, wire.TypeCompletePromise:
		return "promise " + value.Quote(c.Key)
	case wire.TypeSleep:
		return "sleep"
	}
	return "invocation"
}

// evidenceLine needs no lock.
func (s *session) evidenceLine(label string, data []byte) string {
	return sqlbridge.Excerpt([]byte(label)) + ": " + sqlbridge.ValueExcerpt(s.keyring, data)
}

// fingerprintCommand sets the fingerprint of a new command that starts invocations. It ignores the order of the
// results, because the command itself says what the callee does. It requires the lock.
func (s *session) fingerprintCommand(c *wire.Command) {
	r := s.received
	if r == nil {
		return
	}
	var target []any
	switch c.Type {
	case wire.TypeCall, wire.TypeOneWayCall:
		target = []any{"call", c.Target.Service, c.Target.Handler, c.Target.Key, c.Target.Scope, c.Target.LimitKey}
		for _, header := range c.Headers {
			target = append(target, header.Key, header.Value)
		}
	case wire.TypeEmitEvent:
		target = []any{"event", c.Event.Name, c.Event.Key, c.Event.Scope}
	default:
		return
	}
	payload, err := s.keyring.Open(c.Value, s.payloadPlace(c))
	if err != nil {
		payload = c.Value
	}
	c.Fingerprint = s.conceal(digestOf(payload, append(target, r.starts, r.set, s.progress(c, s.commandIndex))...))
}

// countIssued must follow every command, whether it is new or replayed. It requires the lock.
func (s *session) countIssued(c *wire.Command) {
	r := s.received
	if r == nil {
		return
	}
	switch c.Type {
	case wire.TypeCall, wire.TypeOneWayCall, wire.TypeEmitEvent:
		r.starts++
	}
}

// progress describes what the handler had observed before a command without reading a value: random numbers, the
// IDs of awakeables, and where a cancellation stopped it. It uses the recorded command, because a replay learns of a
// cancellation earlier.
func (s *session) progress(c *wire.Command, commandIndex uint32) (text string) {
	if drawn := s.usage.uuids + s.usage.randoms; drawn > 0 {
		seed := s.start.RandomSeed
		for _, next := range s.start.NewSeeds {
			if next.After < drawn {
				seed = next.RandomSeed
			}
		}
		text = "seed " + strconv.FormatUint(seed, 10)
	}
	if s.usage.awakeables > 0 {
		text += " awakeables of " + s.start.InvocationID
	}
	if c.CancelsBefore.Value > 0 {
		text += fmt.Sprint(" cancelled before ", commandIndex, " by ", s.cancelReason)
	}
	return text
}

// conceal keeps the server and the database from testing guesses of encrypted values.
func (s *session) conceal(sum digest) string {
	return hex.EncodeToString(s.keyring.Conceal(sum[:])[:16])
}

// newHistoryEntry describes the transaction whose first ticket has just been issued. Its function can capture
// anything, so the order of the results counts.
func (s *session) newHistoryEntry(name string, ticket *step) *sqlbridge.History {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.received
	return &sqlbridge.History{
		CommitHistoryRules: r.rules,
		ReceivedAt:         r.startedAt,
		Fingerprint:        s.conceal(digestOf(r.sequence[:], "transaction", name, s.progress(ticket.op.command, ticket.commandIndex))),
		Step:               fmt.Sprintf("%.*s", maxStepPathLength, s.start.Service+"/"+s.start.Handler+"/"+name),
		Evidence:           strings.Join(append([]string{r.input}, r.results...), "\n"),
		CurrentLinks:       r.links,
		Known:              &r.known,
	}
}
