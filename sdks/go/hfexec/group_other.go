//go:build !unix

package hfexec

import "os/exec"

// killGroupOnCancel does nothing, because this system has no process groups that a signal can kill.
func killGroupOnCancel(*exec.Cmd) {}
