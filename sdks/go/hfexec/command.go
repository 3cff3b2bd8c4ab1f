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
// On Unix, the commands of one context share a process group. The group is killed when ctx is done, which includes the
// return of its step, and when this process ends, even by kill -9. It does not receive the terminal's signals, such as
// Ctrl-C, so a graceful shutdown can wait for the step. On other systems, or without /bin/sh, only the command itself is
// killed, and only when ctx is done.
//
// On every system, WaitDelay limits the wait for open output to five seconds after the command has exited or ctx is
// done. Keep it below the step's [holdfast.StopTimeout].
func Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, name, args...)
	command.WaitDelay = 5 * time.Second
	joinGroup(ctx, command)
	return command
}
