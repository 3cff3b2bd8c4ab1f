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
	for _, name := range []string{"handlers", "writes", "undos"} {
		t.Run(name, func(t *testing.T) { expectFindings(t, name) })
	}
}

func expectFindings(t *testing.T, name string) {
	source, err := os.ReadFile("testdata/" + name + "/" + name + ".go")
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for i, line := range strings.Split(string(source), "\n") {
		if _, code, ok := strings.Cut(line, "// want "); ok {
			want = append(want, fmt.Sprint(i+1, ":", strings.TrimSpace(code)))
		}
	}
	findings, err := Check(t.Context(), "./testdata/"+name)
	if err != nil {
		t.Fatal(err)
	}
	for _, finding := range findings {
		if finding.IsWarning {
			finding.Code = "warning"
		}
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
