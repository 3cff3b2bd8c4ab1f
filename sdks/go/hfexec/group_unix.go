//go:build unix

package hfexec

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

func killGroupOnCancel(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error {
		err := syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
		if errors.Is(err, syscall.ESRCH) {
			// The group has exited, or the caller has replaced SysProcAttr.
			return command.Process.Signal(os.Kill)
		}
		return err
	}
}
