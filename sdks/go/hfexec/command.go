// Package hfexec runs commands in steps, so that they stop when the step is cancelled.
package hfexec

import (
	"context"
	"os/exec"
	"time"
)

// Command is like [exec.CommandContext], but also handles child processes. Those can otherwise keep the command's
// output open after a cancellation, so that the step does not return and its undo cannot run.
//
// On Unix, the command gets its own process group, which is killed when ctx is done. The group does not receive the
// terminal's signals, such as Ctrl-C. On other systems, only the command itself is killed.
//
// On every system, WaitDelay limits the wait for open output to five seconds after the command has exited or ctx is
// done. Keep it below the step's [holdfast.StopTimeout].
func Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, name, args...)
	command.WaitDelay = 5 * time.Second
	killGroupOnCancel(command)
	return command
}
