//go:build unix

package hfexec

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"
)

// openPipe returns a pipe that is closed at the end of the test, which also ends a child that reads it.
func openPipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}

func TestCancellationKillsChildren(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	input, _ := openPipe(t)
	output, writer := openPipe(t)
	command := Command(ctx, "sh", "-c", "(echo; cat); echo done")
	command.Stdin, command.Stdout = input, writer
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	writer.Close()
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	cancel()
	if command.Wait() == nil {
		t.Error("the cancelled command succeeded")
	}
	// The output ends only when the child has exited too.
	if rest, err := io.ReadAll(output); err != nil || len(rest) != 0 {
		t.Errorf("the remaining output is %q, %v", rest, err)
	}
}

func TestSurvivingChildDoesNotBlock(t *testing.T) {
	input, _ := openPipe(t)
	command := Command(t.Context(), "sh", "-c", "cat <&3 &")
	command.ExtraFiles, command.Stdout = []*os.File{input}, io.Discard
	command.WaitDelay /= 100
	if err := command.Run(); !errors.Is(err, exec.ErrWaitDelay) {
		t.Errorf("got %v, want %v", err, exec.ErrWaitDelay)
	}
}
