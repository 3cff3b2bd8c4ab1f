package main

import (
	"testing"

	hf "holdfast"
	"holdfast/hftest"
)

func TestHandlersAreDeterministic(t *testing.T) { hftest.Vet(t) }

func TestDefinitionsAreValid(t *testing.T) {
	if _, err := hf.NewEndpoint(new(App).Definitions()...); err != nil {
		t.Fatal(err)
	}
}
