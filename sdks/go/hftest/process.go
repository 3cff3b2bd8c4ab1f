package hftest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// processTimeout bounds the start and the shutdown of the server, on a machine that may be very busy.
const processTimeout = 2 * time.Minute

// process is a running "holdfast test-server". It exits when its standard input closes, so it does not outlive a test
// binary that crashes.
type process struct {
	cmd    *exec.Cmd
	input  io.WriteCloser
	output *json.Decoder
}

type readyLine struct {
	IngressURL string `json:"ingressUrl"`
	AdminURL   string `json:"adminUrl"`
	Now        int64  `json:"now"`
}

type advanceRequest struct {
	AdvanceMs int64    `json:"advanceMs"`
	TimeoutMs int64    `json:"timeoutMs"`
	Keep      []string `json:"keep,omitempty"`
}

type advanceResponse struct {
	Now         int64    `json:"now"`
	RemainingMs int64    `json:"remainingMs"`
	Completed   []string `json:"completed"`
	Error       string   `json:"error"`
	Message     string   `json:"message"`
}

func startProcess(t testing.TB, startTime time.Time) (*process, readyLine, error) {
	var ready readyLine
	path, err := findExecutable()
	if err != nil {
		return nil, ready, err
	}
	cmd := exec.Command(path, "test-server")
	if !startTime.IsZero() {
		cmd.Args = append(cmd.Args, "--start-time", startTime.UTC().Format(time.RFC3339Nano))
	}
	cmd.Stderr = &testLog{t: t, prefix: "server: "}
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, ready, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, ready, err
	}
	if err := cmd.Start(); err != nil {
		return nil, ready, fmt.Errorf("cannot start %s: %w", path, err)
	}
	p := &process{cmd: cmd, input: input, output: json.NewDecoder(output)}
	defer p.killAfterTimeout().Stop()
	if err := p.output.Decode(&ready); err != nil {
		return nil, ready, fmt.Errorf("%s test-server did not start (%w). Check the test log, and that this is a current version of Holdfast",
			path, errors.Join(p.stop(), err))
	}
	return p, ready, nil
}

func (p *process) advance(request advanceRequest) (advanceResponse, error) {
	var response advanceResponse
	err := json.NewEncoder(p.input).Encode(request)
	if err == nil {
		err = p.output.Decode(&response)
	}
	if err != nil {
		return response, fmt.Errorf("the server has stopped: %w", err)
	}
	return response, nil
}

// stop returns when the server has deleted its data and exited, and nothing writes to the test's log anymore.
func (p *process) stop() error {
	p.input.Close()
	defer p.killAfterTimeout().Stop()
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("the server failed: %w", err)
	}
	return nil
}

func (p *process) killAfterTimeout() *time.Timer {
	return time.AfterFunc(processTimeout, func() { p.cmd.Process.Kill() })
}

func findExecutable() (string, error) {
	if name := os.Getenv("HOLDFAST_BIN"); name != "" {
		path, err := exec.LookPath(name)
		if err != nil {
			return "", fmt.Errorf("HOLDFAST_BIN must be the absolute path of the holdfast executable: %w", err)
		}
		return path, nil
	}
	for _, name := range []string{"holdfast", recordedExecutable()} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("the holdfast executable was not found. Add it to the PATH, or set HOLDFAST_BIN to its absolute path")
}

// recordedExecutable returns the path that "holdfast init --go" has stored next to the nearest go.mod, or "".
func recordedExecutable() string {
	dir, err := os.Getwd()
	if err != nil {
		return ""
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			path, _ := os.ReadFile(filepath.Join(dir, ".holdfast", "executable"))
			return strings.TrimSpace(string(path))
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return ""
		}
		dir = parent
	}
}
