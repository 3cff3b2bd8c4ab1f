package holdfast

import (
	"context"
	"io"
	"slices"
	"sync"
	"unicode/utf8"
)

// maxTextBytes is the largest piece of text in one item. The server removes items in pages of about this size.
const maxTextBytes = 16 << 10

// StreamWriter returns a writer that appends text to a stream from the step whose context is ctx, as [Stream.Write]
// does. It is safe for concurrent use, so it can be both Stdout and Stderr of an [os/exec.Cmd]. It needs no flush or
// close, and fails once the step's function has returned or its context is done. Create a command with
// [holdfast/hfexec.Command], so that its child processes cannot block the step after a cancellation. To keep the
// output of a step that fails, give the stream [KeepFailed].
//
// Items are pieces of text, not lines, so readers concatenate them. A character that is split across writes stays
// intact, and each byte that is not valid UTF-8 becomes U+FFFD.
func StreamWriter(ctx context.Context, stream *Stream[string]) io.Writer {
	w := &textWriter{execution: currentExecution(ctx, "StreamWriter"), err: errNoStep}
	if e := w.execution; e != nil {
		if w.target, w.err = stream.target(e.scope); w.err != nil {
			w.err = e.openOutput().fail(w.err)
		}
	}
	return w
}

type textWriter struct {
	execution *execution
	target    streamTarget
	err       error

	mu   sync.Mutex // keeps the pieces of one write together
	tail []byte     // the start of a character
}

func (w *textWriter) Write(p []byte) (n int, err error) {
	if w.err != nil {
		return 0, w.err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for piece := range slices.Chunk(p, maxTextBytes) {
		text := append(w.tail, piece...)
		end := len(text) - incompleteLength(text)
		if end > 0 {
			err = w.execution.write(w.target, w.encode(text[:end]))
		}
		if w.tail = append(text[:0], text[end:]...); err == nil {
			err = w.execution.holdBack(w, w.tail)
		}
		if err != nil {
			return n, err
		}
		n += len(piece)
	}
	return n, nil
}

// incompleteLength returns the number of bytes at the end of text that later bytes can complete to a character.
func incompleteLength(text []byte) int {
	for n := 1; n < utf8.UTFMax && n <= len(text); n++ {
		if tail := text[len(text)-n:]; utf8.RuneStart(tail[0]) && !utf8.FullRune(tail) {
			return n
		}
	}
	return 0
}

// encode relies on encoding/json to replace invalid bytes.
func (w *textWriter) encode(text []byte) []byte {
	data, _ := encodeValue(context.Background(), string(text)) // Every string can be encoded.
	return w.execution.keyring.Seal(data, w.target.place())
}
