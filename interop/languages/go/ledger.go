package main

import (
	"bytes"
	"os"
	"path/filepath"
	"time"

	restate "github.com/restatedev/sdk-go"
)

// Returns the directory that contains the ledger and the gates.
func folder() string { return os.Args[2] }

// Appends a line to the ledger with a single write.
func note(what string) error {
	ledger, err := os.OpenFile(filepath.Join(folder(), "ledger"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer ledger.Close()
	_, err = ledger.WriteString(what + "\n")
	return err
}

// Waits until the test creates the gate's file.
func pass(gate string) {
	for {
		if _, err := os.Stat(filepath.Join(folder(), gate)); err == nil {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// Records an attempt in the ledger. Returns the total number of attempts, including those in earlier processes.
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
