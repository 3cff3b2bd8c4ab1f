package main

import (
	"bytes"
	"os"
	"path/filepath"
	"time"

	restate "github.com/restatedev/sdk-go"
)

// The folder with the ledger and the gates.
func folder() string { return os.Args[2] }

// Writes what a step did to the ledger, in one write to the system.
func note(what string) error {
	ledger, err := os.OpenFile(filepath.Join(folder(), "ledger"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer ledger.Close()
	_, err = ledger.WriteString(what + "\n")
	return err
}

// Waits until the test makes the file.
func pass(gate string) {
	for {
		if _, err := os.Stat(filepath.Join(folder(), gate)); err == nil {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// Says in the ledger that an invocation tries something. Returns how often it has, in this process and in those before.
func tried(ctx restate.RunContext, what string) (int, error) {
	if err := note(attemptOf(ctx, what)); err != nil {
		return 0, err
	}
	return timesTried(ctx, what)
}

func timesTried(ctx restate.RunContext, what string) (int, error) {
	ledger, err := os.ReadFile(filepath.Join(folder(), "ledger"))
	return bytes.Count(ledger, []byte(attemptOf(ctx, what)+"\n")), err
}

func attemptOf(ctx restate.RunContext, what string) string { return ctx.Request().ID + ":" + what }
