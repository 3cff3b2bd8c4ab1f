package wire

import (
	"encoding/json"
	"strings"
)

// CommitHistoryRules is the JSON of [Start.CommitHistory]. Times are the server's, in milliseconds since the Unix epoch.
type CommitHistoryRules struct {
	Origin   string   // the request, row or event that caused the invocation
	Links    []string // the origins and objects through which other work can reach the same commits, outermost origin first
	Context  string   // the fingerprint of the command that started it
	Timeline int64    // 0 until the first restore
	Time     int64    // when the attempt was sent
	WindowMs int64
	// Lost lists the earlier timelines, oldest first. One that is neither listed nor current is lost entirely. It is
	// not nil for one window after an activation, and later if the invocation has asked a question. No row may then expire.
	Lost []LostPeriod
	// Answers maps a transaction's fingerprint to AnswerNew, AnswerAllNew or the ID of the commit to reuse.
	Answers map[string]string
	// Unanswered is the fingerprint of a transaction whose question is open, although its lost commits may have expired.
	Unanswered string
}

// ManyLinks replaces all but the first link of work that has too many. It links that work to all work with several links.
const ManyLinks = "*"

// A LostPeriod covers the commits on Timeline since From, and those of the invocation itself since OwnFrom.
type LostPeriod struct{ Timeline, From, OwnFrom int64 }

// The answers that commit a transaction. AnswerAllNew also ends the questions about its origin.
const (
	AnswerNew    = "new"
	AnswerAllNew = "all-new"
)

// ParseCommitHistoryRules parses [Start.CommitHistory].
func ParseCommitHistoryRules(text string) (*CommitHistoryRules, error) {
	rules := new(CommitHistoryRules)
	if err := json.Unmarshal([]byte(text), rules); err != nil || rules.Origin == "" || len(rules.Links) == 0 || rules.WindowMs <= 0 {
		return nil, errorf(ReasonValueInvalid, "the commit history rules of the Start message cannot be read")
	}
	return rules, nil
}

// MayHaveLostCommits reports whether a transaction must look for a commit from before a restore.
func (r *CommitHistoryRules) MayHaveLostCommits() bool { return r.Lost != nil }

// MaxQuestionCommits is the maximum length of [CommitQuestion.Lost].
const MaxQuestionCommits = 10

// A CommitQuestion asks an operator whether a transaction is one of the commits that a restore lost.
type CommitQuestion struct {
	Fingerprint string       `json:"fingerprint"`
	Step        string       `json:"step"`
	Evidence    string       `json:"evidence"`
	Lost        []LostCommit `json:"lost"` // oldest first
	HasMore     bool         `json:"hasMore"`
}

// ErasedResult is the [LostCommit.Result] of a row that has been erased.
const ErasedResult = "(erased)"

// A LostCommit describes a row of the commit history. Evidence and Result are excerpts.
type LostCommit struct {
	ID           string `json:"id"`
	InvocationID string `json:"invocationId"`
	Step         string `json:"step"`
	CommittedAt  int64  `json:"committedAt"`
	Evidence     string `json:"evidence"`
	Result       string `json:"result"`
}

// Encode returns the value of [Error.CommitQuestion].
func (q CommitQuestion) Encode() string {
	if q.Lost == nil {
		q.Lost = []LostCommit{}
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // The server limits the length.
	_ = encoder.Encode(q)        // No field can fail.
	return strings.TrimSuffix(text.String(), "\n")
}
