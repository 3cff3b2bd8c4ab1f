package holdfast

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// The names of the SDK's own steps are part of the protocol.
const (
	clockStepName    = "now"
	undoPrefix       = "undo "
	ticketPrefix     = "transaction ticket: "
	undoTicketPrefix = "undo ticket: "
)

// A keptCommand is a command of the original invocation whose effect a restart must not repeat. The handler may
// take another path than the original, so it is matched by identity and occurrence instead of by position.
type keptCommand struct {
	Identity   string
	Occurrence int
	// If set, the handler must reach this step before any new one, unless it has received more failures than this.
	FailuresBefore *int
	Value          []byte
	Failure        *struct {
		Code     uint32
		Message  string
		Metadata [][2]string
	}
	Origin *struct { // the place of a step's Value
		Journal      string
		CompletionID uint32
	}
	plaintext []byte // of a payload, once it has been decrypted
}

func (k *keptCommand) result() wire.Result {
	if k.Failure == nil {
		return wire.ValueResult(k.Value)
	}
	failure := &wire.Failure{Code: k.Failure.Code, Message: k.Failure.Message}
	for _, pair := range k.Failure.Metadata {
		failure.Metadata = append(failure.Metadata, wire.Pair{Key: pair[0], Value: pair[1]})
	}
	return wire.FailureResult(failure)
}

type occurrence struct {
	name  string
	index int
}

type keptCommands struct {
	byOccurrence map[occurrence]*keptCommand
	seen         map[string]int            // has an entry for each identity of the original
	byPayload    map[string][]*keptCommand // by identity without the hash; Value is the payload, or nil
	steps        map[uint32]*keptCommand
	expected     []*keptCommand
	failures     []uint32 // the positions of failed results
}

func parseKeptCommands(text string) (*keptCommands, error) {
	var commands []*keptCommand
	if err := json.Unmarshal([]byte(text), &commands); err != nil {
		return nil, err
	}
	k := &keptCommands{
		byOccurrence: map[occurrence]*keptCommand{}, seen: map[string]int{}, byPayload: map[string][]*keptCommand{}, steps: map[uint32]*keptCommand{},
	}
	for _, command := range slices.DeleteFunc(commands, func(c *keptCommand) bool { return c == nil }) {
		k.byOccurrence[occurrence{command.Identity, command.Occurrence}] = command
		k.seen[command.Identity] = 0
		hash, identity, _ := strings.Cut(command.Identity, ":")
		if _, err := strconv.ParseInt(hash, 10, 64); err == nil {
			k.byPayload[identity] = append(k.byPayload[identity], command)
		}
		if command.FailuresBefore != nil {
			k.expected = append(k.expected, command)
		}
	}
	return k, nil
}

func (k *keptCommands) next(identity string) *keptCommand {
	index, ok := k.seen[identity]
	if !ok {
		return nil
	}
	k.seen[identity]++
	return k.byOccurrence[occurrence{identity, index}]
}

func (k *keptCommands) count(command *wire.Command) bool {
	identity := commandIdentity(command)
	if identity == "" {
		if call := callIdentity(command); k.byPayload[call] != nil {
			k.next(hashedIdentity(command.Value, call))
		}
		return false
	}
	byOrder := k.next(identity)
	if byOrder != nil {
		k.expected = slices.DeleteFunc(k.expected, func(c *keptCommand) bool { return c == byOrder })
		if command.Type == wire.TypeRun {
			k.steps[command.CompletionID] = byOrder
		}
	}
	// The order of some commands can change, so they also match by their payload.
	k.restorePayload(command, identity)
	parts := command.Items
	if command.Stream != nil {
		parts = command.Stream.Items
	} else if payload, ok := commandPayload(command); ok && command.Type != wire.TypeSetState {
		parts = [][]byte{payload}
	}
	return len(parts) > 0 && k.next(fmt.Sprint(hash32(parts...), ":", identity)) != nil || byOrder != nil
}

// restorePayload gives a command the payload of a kept one that differs only in the version of its struct. The hashes
// then match, here and in the server's plan for a later restart.
func (k *keptCommands) restorePayload(command *wire.Command, identity string) {
	if command.ValueType == nil || len(k.byPayload[identity]) == 0 {
		return
	}
	payload := payloadField(command)
	if payload == nil || k.isNext(hashedIdentity(*payload, identity)) {
		return
	}
	for _, kept := range k.byPayload[identity] {
		if kept.Value != nil && k.seen[kept.Identity] <= kept.Occurrence && value.Same(command.ValueType, kept.Value, *payload) {
			*payload = kept.Value
			return
		}
	}
}

// reuseCiphertext gives a new command the stored payload of the original's command with an equal value, because that
// value has another ciphertext now. The hashes then match: in count, in the server, and in the plan of a later restart.
// It returns an error if the command may repeat one whose payload cannot be compared.
func (k *keptCommands) reuseCiphertext(command *wire.Command, keys *encryption.Keyring, place encryption.Place) error {
	identity, payload := cmp.Or(commandIdentity(command), callIdentity(command)), payloadField(command)
	if k.byPayload[identity] == nil || payload == nil || command.Undoes != 0 ||
		k.isNext(identity) || k.isNext(hashedIdentity(*payload, identity)) {
		return nil
	}
	plaintext, err := keys.Open(*payload, place)
	if err != nil {
		return err
	}
	var problem error
	for _, kept := range k.byPayload[identity] {
		if k.seen[kept.Identity] > kept.Occurrence {
			continue
		}
		if err := kept.decrypt(keys, place); err != nil {
			problem = err
		} else if value.Same(command.ValueType, kept.plaintext, plaintext) {
			*payload = kept.Value
			return nil
		}
	}
	if problem == nil {
		return nil
	}
	return fmt.Errorf("the restart cannot tell whether %s repeats kept work: %w. If a key is missing, restore it and resume this invocation. "+
		"Otherwise, kill this invocation and restart it without --from, which repeats all of its work", place, problem)
}

func (k *keptCommand) decrypt(keys *encryption.Keyring, place encryption.Place) (err error) {
	if k.Value == nil {
		return errors.New("the server did not supply the original's value")
	}
	if k.plaintext == nil {
		k.plaintext, err = keys.Open(k.Value, place)
	}
	return err
}

func (k *keptCommands) isNext(identity string) bool {
	return k.byOccurrence[occurrence{identity, k.seen[identity]}] != nil
}

func hashedIdentity(payload []byte, identity string) string {
	return fmt.Sprint(hash32(payload), ":", identity)
}

// payloadField returns nil unless the command has one value that can identify it.
func payloadField(c *wire.Command) *[]byte {
	switch {
	case c.Type == wire.TypeCall || c.Type == wire.TypeOneWayCall || c.Type == wire.TypeEmitEvent:
		return &c.Value
	case c.Stream != nil && len(c.Stream.Items) == 1:
		return &c.Stream.Items[0]
	case c.Result.Kind == wire.ResultValue:
		return &c.Result.Value
	}
	return nil
}

// callIdentity returns "" unless c is a call. The server matches calls itself, so a keptCommand with this identity keeps
// nothing. It only supplies the ciphertext of the original's input, so it has the fields that the server compares.
func callIdentity(c *wire.Command) string {
	if c.Type != wire.TypeCall && c.Type != wire.TypeOneWayCall {
		return ""
	}
	t := c.Target
	return fmt.Sprintf("call:[%d,%s,%s,%s,%s,%s]", c.Type,
		value.Quote(t.Scope), value.Quote(t.Service), value.Quote(t.Handler), value.Quote(t.Key), value.Quote(t.IdempotencyKey))
}

func (k *keptCommands) countResult(n notification) {
	if k != nil && n.Kind == wire.ResultFailure {
		k.failures = append(k.failures, n.position)
	}
}

// checkRenamed returns an error if a new step may be a kept step under another name, whose work it would repeat.
func (k *keptCommands) checkRenamed(command *wire.Command, cursor uint32) error {
	identity := commandIdentity(command)
	_, isKnown := k.seen[identity]
	failures, _ := slices.BinarySearch(k.failures, cursor+1)
	if len(k.expected) == 0 || failures > *k.expected[0].FailuresBefore || isKnown ||
		command.Role.Value == wire.RoleRepeatable || !strings.HasPrefix(identity, "run:") {
		return nil
	}
	return usageErrorf("The restart reached the new step %q before the kept step %q. If that step was renamed, its work would be repeated. "+
		"Run this invocation on the original's deployment. If the new step is different work, cancel this invocation, "+
		"and restart it with --from failed --keep %[2]q", command.Name, strings.TrimPrefix(k.expected[0].Identity, "run:"))
}

var stepClasses = map[uint32]string{
	wire.RoleClock: "clock", wire.RoleTicket: "ticket", wire.RoleUndo: "undo", wire.RoleUndoTicket: "undo",
}

// commandIdentity returns the stored identity of a command, or "" if a restart cannot keep it.
func commandIdentity(c *wire.Command) string {
	switch c.Type {
	case wire.TypeRun:
		return cmp.Or(stepClasses[c.Role.Value], "run") + ":" + validText(c.Name)
	case wire.TypeSetState, wire.TypeClearState:
		return "write:" + validText(c.Key)
	case wire.TypeAppendList:
		return "append:" + validText(c.Key)
	case wire.TypeEmitEvent:
		return "event:[" + value.Quote(c.Event.Scope) + "," + value.Quote(c.Event.Name) + "," + value.Quote(c.Event.Key) + "]"
	case wire.TypeSendSignal:
		if c.SignalIndex != 0 {
			return fmt.Sprintf("signal:[%s,%d]", value.Quote(c.ID), c.SignalIndex)
		}
		return "signal:[" + value.Quote(c.ID) + "," + value.Quote(c.SignalName) + "]"
	case wire.TypeCompleteAwakeable:
		return "awakeable:" + c.ID
	case wire.TypeWriteStream:
		return "stream:" + c.Stream.Scope + "/" + validText(c.Stream.Key)
	}
	return ""
}

// stepKeys generates the idempotency keys of a restarted invocation. The server computes the same keys when it
// plans a restart.
type stepKeys struct {
	named   map[occurrence]string
	seen    map[string]int
	bases   []wire.KeyBase
	unknown map[string]bool // an earlier invocation may have had an effect under these keys
}

func newStepKeys(kept *wire.KeptKeys) *stepKeys {
	k := &stepKeys{map[occurrence]string{}, map[string]int{}, kept.Bases, map[string]bool{}}
	for _, step := range kept.Steps {
		k.named[occurrence{step.Name, int(step.Occurrence)}] = step.Key
	}
	for _, key := range kept.Unknown {
		k.unknown[key] = true
	}
	return k
}

// next must be called once for each step, in journal order.
func (k *stepKeys) next(invocationID, name string, role, completionID uint32) string {
	name = validText(name)
	// An application's step must not share a key with one of the SDK's.
	isReserved := name == clockStepName || strings.HasPrefix(name, undoPrefix) || strings.HasPrefix(name, ticketPrefix)
	if isReserved && stepClasses[role] == "" {
		name = "\x00" + name
	}
	key, ok := k.named[occurrence{name, k.seen[name]}]
	if k.seen[name]++; ok {
		return key
	}
	for _, base := range k.bases {
		if completionID <= base.LastCompletionID {
			return stepKey(base.Base, completionID)
		}
	}
	return stepKey(invocationID, completionID)
}

func stepKey(base string, completionID uint32) string {
	return base + ":" + strconv.FormatUint(uint64(completionID), 10)
}
