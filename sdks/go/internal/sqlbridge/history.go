package sqlbridge

import (
	"strings"
	"sync"
	"time"
	"unicode"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

// A History describes a transaction for its row in the commit history.
type History struct {
	*wire.CommitHistoryRules
	ReceivedAt   time.Time // when the rules arrived
	Fingerprint  string
	Step         string   // "service/handler/step"
	Evidence     string   // the input and the last results, for an operator
	CurrentLinks []string // Links, with the changes since the rules arrived
	Known        *KnownCommits
}

// KnownCommits are those in an attempt's journal. They are accounted for, although those of the last minutes before a
// backup appear to be lost.
type KnownCommits struct {
	IDs sync.Map // has the ID of each ticket as a key
	// Skipped maps a database to the last of its oldest rows that are known, so that an attempt reads them only once.
	Skipped sync.Map
}

// Now returns the server's time. It is too early by the time that the rules took to arrive, and never too late.
func (h *History) Now() int64 { return h.Time + time.Since(h.ReceivedAt).Milliseconds() }

const maxExcerptBytes = 300

// Excerpt returns the start of data as one line of valid UTF-8.
func Excerpt(data []byte) string {
	text := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, string(data[:min(len(data), maxExcerptBytes)]))
	if len(data) > maxExcerptBytes {
		text += "…"
	}
	return text
}

// ValueExcerpt is [Excerpt] for a value, which an endpoint with keys hides from the server and the database.
func ValueExcerpt(keys *encryption.Keyring, data []byte) string {
	if keys != nil {
		return "(hidden by the codec)"
	}
	return Excerpt(data)
}
