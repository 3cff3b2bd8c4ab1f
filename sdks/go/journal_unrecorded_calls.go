package holdfast

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// usageCounts detects a code change that would give a handler other values than it has already used.
//
// Random values, awakeables, signals and Select record no command. Their n-th call gets the n-th value, so an added
// or removed call shifts all later ones. Each command therefore records the counts so far, as its "positions".
type usageCounts struct {
	uuids, randoms, awakeables uint32
	order                      uint32 // a hash of the order of uuid and random calls, which share one sequence

	// Since the last command:
	signals []*signalQueue
	winners []string
}

func (u *usageCounts) drew(count *uint32, method string) {
	*count++
	u.order = (u.order ^ uint32(len(method))) * 0x01000193
}

func (u *usageCounts) consumed(queue *signalQueue) {
	if !slices.Contains(u.signals, queue) {
		u.signals = append(u.signals, queue)
	}
}

func (u *usageCounts) selected(op *operation) {
	switch {
	case op.signal != nil:
		u.winners = append(u.winners, value.Quote(op.signal.name))
	case op.key.isSignal:
		u.winners = append(u.winners, fmt.Sprint("awakeable ", op.key.id))
	default:
		u.winners = append(u.winners, fmt.Sprint("operation ", op.key.id))
	}
}

func (u *usageCounts) record() (positions []wire.Pair) {
	add := func(key string, count uint32) {
		if count > 0 {
			positions = append(positions, wire.Pair{Key: key, Value: strconv.Itoa(int(count))})
		}
	}
	if len(u.winners) > 0 {
		positions = append(positions, wire.Pair{Key: "race", Value: u.winners[len(u.winners)-1]})
	}
	for _, queue := range u.signals {
		add("signal "+queue.name, queue.consumed)
	}
	if u.uuids > 0 && u.randoms > 0 {
		positions = append(positions, wire.Pair{Key: "order", Value: strconv.FormatUint(uint64(u.order), 36)})
	}
	add("uuid", u.uuids)
	add("random", u.randoms)
	add("awakeable", u.awakeables)
	u.signals, u.winners = nil, nil
	return positions
}

// compare describes how the counts differ from those of a recorded command, or returns "". A sequence that the
// command does not mention is not compared, because the invocation had used none of its values.
func (u *usageCounts) compare(positions []wire.Pair, signals map[string]*signalQueue) string {
	winners := u.winners
	u.signals, u.winners = nil, nil
	var uuids, randoms uint32
	isReordered := false
	for _, position := range positions {
		parsed, _ := strconv.ParseUint(position.Value, 10, 32)
		count := uint32(parsed)
		switch position.Key {
		case "uuid":
			uuids = count
		case "random":
			randoms = count
		case "order":
			isReordered = position.Value != strconv.FormatUint(uint64(u.order), 36)
		case "awakeable":
			if count != u.awakeables {
				return formatDifference("the number of awakeables", count, u.awakeables)
			}
		case "race":
			if len(winners) > 0 && !slices.Contains(winners, position.Value) {
				return formatDifference("the winner of Select", position.Value, winners[len(winners)-1])
			}
		}
		if name, ok := strings.CutPrefix(position.Key, "signal "); ok {
			if queue := signals[name]; queue != nil && queue.consumed < count {
				return formatDifference(fmt.Sprintf("the number of %q signals received", name), count, queue.consumed)
			}
		}
	}
	switch {
	case uuids+randoms == 0:
	case uuids != u.uuids:
		return formatDifference("the number of UUIDs", uuids, u.uuids)
	case randoms != u.randoms:
		return formatDifference("the number of random values", randoms, u.randoms)
	case isReordered:
		return "the order of UUIDs and random values, which share one sequence"
	}
	return ""
}
