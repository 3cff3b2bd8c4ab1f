//go:build unix

package hfexec

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"sync"
	"syscall"
)

// supervisorScript kills its process group once its input ends. The kernel closes that pipe if this process dies, so a
// command does not run alongside the retry of its step. The trap protects it from a command that signals the group,
// and the empty line reports that the trap is set.
const supervisorScript = "trap '' HUP INT QUIT TERM USR1 USR2 ALRM PIPE; echo; read line; kill -s KILL 0"

// A group is a process group whose leader is a supervisor.
type group struct {
	id   int
	kill func()
}

var (
	groupsMu sync.Mutex
	groups   = map[<-chan struct{}]*group{} // by the Done channel of a context
)

func joinGroup(ctx context.Context, command *exec.Cmd) {
	g, err := groupOf(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist): // The system has no shell.
	case err != nil:
		command.Err = fmt.Errorf("hfexec: cannot create a process group: %w", err)
	default:
		command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: g.id}
		command.Cancel = func() error {
			g.kill()
			return command.Process.Kill() // The caller may have replaced SysProcAttr.
		}
	}
}

// groupOf starts one supervisor per context, because an exec.Cmd does not report when it has exited.
func groupOf(ctx context.Context) (*group, error) {
	groupsMu.Lock()
	defer groupsMu.Unlock()
	if g := groups[ctx.Done()]; g != nil {
		return g, nil
	}
	supervisor := exec.Command("/bin/sh", "-c", supervisorScript)
	supervisor.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	supervisor.Env = []string{}                       // With TMOUT, the read would time out in bash, and kill running commands.
	if _, err := supervisor.StdinPipe(); err != nil { // The pipe stays open until Wait.
		return nil, err
	}
	ready, err := supervisor.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := supervisor.Start(); err != nil {
		return nil, err
	}
	g := &group{id: supervisor.Process.Pid}
	g.kill = sync.OnceFunc(func() {
		// The ID cannot be reused before Wait.
		_ = syscall.Kill(-g.id, syscall.SIGKILL)
		_ = supervisor.Wait()
	})
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		g.kill()
		return nil, fmt.Errorf("its supervisor did not start: %w", err)
	}
	groups[ctx.Done()] = g
	context.AfterFunc(ctx, func() {
		groupsMu.Lock()
		delete(groups, ctx.Done())
		groupsMu.Unlock()
		g.kill()
	})
	return g, nil
}
