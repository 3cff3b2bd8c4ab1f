//go:build !unix

package hfexec

import (
	"context"
	"os/exec"
)

// joinGroup does nothing, because this system has no process groups that a signal can kill.
func joinGroup(context.Context, *exec.Cmd) {}
