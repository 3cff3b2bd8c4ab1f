//go:build unix

package hfexec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"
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

// expectClosed waits until every process that has the other end of the pipe has exited.
func expectClosed(t *testing.T, output *os.File) {
	t.Helper()
	if err := output.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(output); err != nil {
		t.Errorf("a child is still running: %v", err)
	}
}

func TestEndOfContextKillsChildrenOfExitedCommands(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	input, _ := openPipe(t)
	output, writer := openPipe(t)
	for range 2 {
		command := Command(ctx, "sh", "-c", "cat <&3 &")
		command.ExtraFiles, command.Stdout = []*os.File{input}, writer
		if err := command.Run(); err != nil {
			t.Fatal(err)
		}
	}
	writer.Close()
	cancel()
	expectClosed(t, output)
}

func TestDeathOfProcessKillsChildren(t *testing.T) {
	const variable = "HFEXEC_TEST_HANDLER"
	if os.Getenv(variable) != "" {
		command := Command(t.Context(), "sh", "-c", "(echo; cat); echo done")
		command.Stdin, command.Stdout = os.Stdin, os.Stdout
		// The supervisor must survive signals to its group from the start.
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGUSR1} {
			if err := syscall.Kill(-command.SysProcAttr.Pgid, signal); err != nil {
				panic(err)
			}
		}
		t.Fatal("the command has exited:", command.Run())
	}
	input, _ := openPipe(t)
	output, writer := openPipe(t)
	handler := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	handler.Env = append(os.Environ(), variable+"=1")
	handler.Stdin, handler.Stdout = input, writer
	if err := handler.Start(); err != nil {
		t.Fatal(err)
	}
	writer.Close()
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if err := handler.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = handler.Wait()
	expectClosed(t, output)
}

func TestSupervisorInheritsNoEnvironment(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test needs /proc")
	}
	t.Setenv("TMOUT", "1")
	environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", Command(t.Context(), "true").SysProcAttr.Pgid))
	if err != nil || len(environment) != 0 {
		t.Errorf("the environment has %d bytes, %v", len(environment), err)
	}
}
