package holdfast

import (
	"strings"
	"testing"
)

func TestStatesAppearInTheManifest(t *testing.T) {
	add := NewObjectHandler[int, int]("cart", "add").Handle(func(Context, int) (int, error) { return 0, nil })
	note := NewState[string]("note")
	for want, definitions := range map[string][]Definition{
		`"state":{"cart":{"note":{"type":"string"}}}`: {add, States("cart", note)},
		"names no object or workflow":                 {add, States("basket", note)},
		"declared twice":                              {add, States("cart", note, note)},
		"cannot be stored":                            {add, States("cart", NewState[chan int]("queue"))},
	} {
		var got string
		if endpoint, err := NewEndpoint(definitions...); err != nil {
			got = err.Error()
		} else {
			got = string(endpoint.Manifest())
		}
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want it to contain %s", got, want)
		}
	}
}
