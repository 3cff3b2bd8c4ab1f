package vet

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestFindings(t *testing.T) {
	source, err := os.ReadFile("testdata/handlers/handlers.go")
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for i, line := range strings.Split(string(source), "\n") {
		if _, code, ok := strings.Cut(line, "// want "); ok {
			want = append(want, fmt.Sprint(i+1, ":", strings.TrimSpace(code)))
		}
	}
	findings, err := Check(t.Context(), "./testdata/handlers")
	if err != nil {
		t.Fatal(err)
	}
	for _, finding := range findings {
		got = append(got, fmt.Sprint(finding.Position.Line, ":", finding.Code))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestPatternsWithoutHandlersFail(t *testing.T) {
	if _, err := Check(t.Context(), "errors"); !errors.Is(err, ErrNoHandlers) {
		t.Errorf("got %v, want %v", err, ErrNoHandlers)
	}
	if _, err := Check(t.Context(), "./testdata/missing"); err == nil {
		t.Error("a missing directory passed the check")
	}
}
