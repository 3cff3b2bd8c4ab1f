package holdfast

import (
	"hash/fnv"
	"slices"
	"strconv"

	"holdfast/internal/wire"
)

// journal holds the recorded commands that the handler has yet to repeat, and the results that it can receive.
// Positions count the stored entries from 1, and continue with the live notifications.
type journal struct {
	recorded         []*wire.Command
	hasStarted       bool   // an earlier attempt has recorded a command
	commandIndex     uint32 // of the last command; the input is 0
	lastCompletionID uint32
	rule             uint32 // the cancellation rule in the first command
	pendingCalls     int
	hasAddedEntries  bool
	isLive           bool // the handler has got further than the journal
	isEnding         bool // the commands that follow belong to a failure

	position     uint32 // of the newest entry
	storedResult uint32 // the position of the last stored notification
	passedResult uint32 // likewise, among those that the handler had received when it last suspended
	cursor       uint32 // the highest position that the handler has received
	hasReceived  bool   // since the last command
	lastResult   uint32 // the completion ID at the cursor, or 0 for a signal

	// interruptedCommands is the number of commands that were recorded when an attempt last failed or was lost.
	interruptedCommands uint32

	pending   map[resultKey]*operation
	unclaimed map[resultKey]notification // results whose operation has not started
	signals   map[string]*signalQueue
	mustAwait []*operation
	usage     usageCounts
	kept      *keptCommands

	notes       map[string]string
	noteValues  map[string][]byte
	unsentNotes []wire.Message
	unrecorded  int  // notes that are not durable yet
	holdsSteps  bool // until they are
}

func (s *session) load(entries []wire.Message) {
	s.cursor, s.hasReceived, s.rule = 1, true, wire.CancellationStrict
	if s.start.Kept != "" {
		var err error
		if s.kept, err = parseKeptCommands(s.start.Kept); err != nil {
			s.failProtocol("invalid kept commands: " + err.Error())
		}
	}
	s.trackReceivedValues()
	interrupted := max(s.start.FailedEntries, s.start.LostEntries.Value)
	for _, entry := range entries {
		switch m := entry.(type) {
		case *wire.Command:
			if s.position++; m.Type == wire.TypeInput {
				s.input = m
				continue
			}
			if !s.hasStarted {
				s.hasStarted, s.rule = true, m.Cancellation
			}
			if s.position <= interrupted {
				s.interruptedCommands++
			}
			s.countCommand(m)
			s.recorded = append(s.recorded, m)
		case *wire.Notification:
			if m.Note != nil {
				s.position++
				s.setNote(*m.Note, m.Result)
				continue
			}
			s.notify(m)
			if s.storedResult = s.position; s.position <= s.start.PassedEntries {
				s.passedResult = s.position
			}
		}
	}
}

// countCommand must be called once for each command, in journal order. It reports whether a restart keeps it.
func (s *session) countCommand(command *wire.Command) bool {
	if command.Type == wire.TypeCall {
		s.pendingCalls++
	}
	return s.kept != nil && s.kept.count(command)
}

func (s *session) notify(m *wire.Notification) {
	s.position++
	n := notification{m.Result, s.position}
	switch {
	case m.Type == wire.TypeCallCompletion:
		s.pendingCalls--
		fallthrough
	case m.Type != wire.TypeSignal:
		s.settle(resultKey{id: m.CompletionID}, n)
	case m.SignalIndex == wire.CancelSignalIndex:
		s.cancelArrived(m.Reason)
	case m.SignalIndex != 0:
		s.settle(resultKey{m.SignalIndex, true}, n)
	default:
		queue := s.signalQueue(m.SignalName)
		queue.unconsumed = append(queue.unconsumed, n)
		s.kept.countResult(n)
	}
}

// settle keeps only the first result of an operation. A client can complete an awakeable twice.
func (s *session) settle(key resultKey, n notification) {
	s.kept.countResult(n)
	if op := s.pending[key]; op != nil {
		delete(s.pending, key)
		if op.result = n; op.step != nil {
			op.step.recorded()
		}
	} else if _, ok := s.unclaimed[key]; !ok {
		if s.unclaimed == nil {
			s.unclaimed = map[resultKey]notification{}
		}
		s.unclaimed[key] = n
	}
}

func (s *session) register(op *operation) {
	if c := op.command; c != nil && op.key.id == c.CompletionID && (c.Type == wire.TypeRun || c.Type == wire.TypeCall) {
		if len(s.mustAwait) == cap(s.mustAwait) {
			s.mustAwait = slices.DeleteFunc(s.mustAwait, func(op *operation) bool { return op.isAwaited })
			s.mustAwait = slices.Grow(s.mustAwait, len(s.mustAwait))
		}
		s.mustAwait = append(s.mustAwait, op)
	}
	if n, ok := s.unclaimed[op.key]; ok {
		delete(s.unclaimed, op.key)
		op.result = n
		return
	}
	if s.pending == nil {
		s.pending = map[resultKey]*operation{}
	}
	s.pending[op.key] = op
}

func (s *session) nextCompletionID() uint32 {
	s.lastCompletionID++
	return s.lastCompletionID
}

// peek returns the next recorded command, or nil once the handler has repeated them all.
func (s *session) peek() *wire.Command {
	if len(s.recorded) == 0 {
		return nil
	}
	return s.recorded[0]
}

// issue sends a new command, or compares it with the recorded one and returns that. It returns nil if the attempt
// has ended. The SDK's own commands have no usage counts, because a replay may fail at another point before them.
func (s *session) issue(command *wire.Command, isHandlers bool) *wire.Command {
	if s.isOver {
		return nil
	}
	recorded := s.peek()
	if recorded == nil {
		if s.kept != nil && s.keyring != nil {
			if err := s.kept.reuseCiphertext(command, s.keyring, s.payloadPlace(command)); err != nil {
				s.failAttempt(describeError(&pauseError{err: err}))
				return nil
			}
		}
		s.addMetadata(command, isHandlers)
		s.fingerprintCommand(command)
		s.countIssued(command)
		s.send(command)
		return command
	}
	difference, ok := s.compareCommands(recorded, command)
	if ok && isHandlers {
		difference = s.usage.compare(recorded.Positions, s.signals)
	}
	if !ok || difference != "" {
		s.failMismatch(command, "", difference)
		return nil
	}
	if s.check != nil {
		s.check.replayed(recorded, command)
	}
	s.recorded[0], s.recorded = nil, s.recorded[1:]
	s.commandIndex++
	s.countIssued(recorded)
	s.hasReceived = false
	s.stopIfWatched()
	if len(s.recorded) == 0 {
		s.flushNotes()
		s.startHeldSteps()
	}
	return recorded
}

// addMetadata adds the facts that replays and restart plans depend on.
func (s *session) addMetadata(command *wire.Command, isHandlers bool) {
	s.commandIndex++
	s.hasAddedEntries, s.isLive = true, true
	command.IsKept = s.countCommand(command)
	isCall := command.Type == wire.TypeCall
	if s.commandIndex == 1 || isCall {
		command.Cancellation = s.rule
	}
	if command.IsAlongside = !s.hasReceived; s.hasReceived {
		command.AfterResult = s.lastResult
	}
	// A cancellation that arrives during the undo steps is counted, although it stops nothing.
	if s.stopErr != nil || s.cancelPosition != 0 && s.cursor > s.cancelPosition {
		command.CancelsBefore, command.WaitsBeforeCancel = wire.Some[uint32](1), s.waits
	} else if isCall || s.hasReceived && s.lastResult == 0 {
		command.CancelsBefore = wire.Some[uint32](0)
	}
	s.hasReceived = false
	if isHandlers {
		command.Positions = append(s.usage.record(), command.Positions...)
	}
	if payload, ok := commandPayload(command); ok && command.Type != wire.TypeEmitEvent {
		command.InputHash = wire.Some(hash32(payload))
	}
}

// commandPayload returns the application's value in a command that passes one on.
func commandPayload(command *wire.Command) ([]byte, bool) {
	switch command.Type {
	case wire.TypeCall, wire.TypeOneWayCall, wire.TypeSetState, wire.TypeEmitEvent:
		return command.Value, true
	case wire.TypeCompletePromise, wire.TypeCompleteAwakeable, wire.TypeSendSignal:
		return command.Result.Value, command.Result.Kind == wire.ResultValue
	}
	return nil, false
}

func hash32(parts ...[]byte) uint32 {
	hash := fnv.New32a()
	for _, part := range parts {
		hash.Write(part)
	}
	return hash.Sum32()
}

func (s *session) setNote(note wire.Note, result wire.Result) {
	if s.notes == nil {
		s.notes, s.noteValues = map[string]string{}, map[string][]byte{}
	}
	if s.notes[note.Subject] = note.Schema; result.Kind == wire.ResultValue {
		s.noteValues[note.Subject] = result.Value
	}
}

// addNote records a fact that is not a command. With holdsSteps, no step starts until the note, and therefore
// everything before it, is durable.
func (s *session) addNote(subject, value string, holdsSteps bool) {
	s.holdsSteps = s.holdsSteps || holdsSteps
	s.proposeNote(wire.Note{Subject: subject, Schema: value}, wire.Result{})
}

func (s *session) proposeNote(note wire.Note, result wire.Result) {
	s.setNote(note, result)
	s.unrecorded++
	s.unsentNotes = append(s.unsentNotes, &wire.ProposeSchemaNote{Note: note, Result: result})
	s.flushNotes()
}

// flushNotes waits for the end of the replay, or a note from incompatible code would stay in the journal.
func (s *session) flushNotes() {
	if len(s.unsentNotes) > 0 && s.peek() == nil {
		s.send(s.unsentNotes...)
		s.unsentNotes = nil
	}
}

func (s *session) noteRecorded() {
	if s.unrecorded--; s.unrecorded <= 0 {
		s.unrecorded, s.holdsSteps = 0, false
		s.startHeldSteps()
	}
}

const maxChangeNameLength = 200

// Since reports whether the invocation takes the code that was added under this name. It is false if earlier code
// may have run past this point, and true otherwise. The first answer is recorded, and applies to every later call
// with the same name. It is not a command, so you can remove the call once no invocation needs the old branch.
func Since(ctx Context, name string) bool {
	c, err := enter(ctx, "Since")
	if err != nil {
		return false
	}
	if name == "" || len(name) > maxChangeNameLength {
		_ = c.fail(usageErrorf(`Since requires a name of 1 to %d bytes, such as "charge-tax"`, maxChangeNameLength))
		return false
	}
	s, subject := c.session, "since "+name
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.check != nil {
		defer func() { s.check.since[name] = s.notes[subject] == "true" }()
	}
	if answer := s.notes[subject]; answer == "true" || answer == "false" {
		return answer == "true"
	}
	mayHaveChanged := s.start.RecordedOn != "" || s.start.MayBeReplaced || s.start.IsReplayCheck
	wasPassed := s.peek() != nil || s.cursor <= s.start.PassedEntries || mayHaveChanged && s.cursor <= s.start.GivenEntries
	// If a crash loses the note, true can become false, so steps wait until true is durable.
	s.addNote(subject, strconv.FormatBool(!wasPassed), !wasPassed)
	return !wasPassed
}
