package hftest

import (
	"strings"
	"sync"
	"testing"
)

// testLog writes to the log of a test, which shows it if the test fails or runs with -v.
type testLog struct {
	t      testing.TB
	prefix string

	mu       sync.Mutex
	isClosed bool
}

func (l *testLog) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isClosed {
		for line := range strings.Lines(string(text)) {
			l.t.Log(l.prefix + strings.TrimRight(line, "\r\n"))
		}
	}
	return len(text), nil
}

// close discards later output. A step can outlive its test, and logging to a finished test panics.
func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isClosed = true
}
