package holdfast

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"holdfast/internal/schema"
	"holdfast/internal/value"
)

// AnyState is a [State] with any type of value.
type AnyState interface {
	Name() string
	stateType() reflect.Type
}

func (st *State[T]) stateType() reflect.Type { return reflect.TypeFor[T]() }

// States declares the state of an object or workflow. "holdfast check" and a registration then warn if a release
// removes or renames an entry, or changes its type. Handlers can also use entries that are not declared.
func States(service string, states ...AnyState) Definition {
	return definitionFunc(func(b *endpointBuilder) {
		if b.states == nil {
			b.states = map[string][]AnyState{}
		}
		b.states[service] = append(b.states[service], states...)
	})
}

// stateManifest has the JSON Schemas of the declared state, by service and name.
type stateManifest map[string]map[string]json.RawMessage

func (b *endpointBuilder) buildState(byService map[string][]*handler) stateManifest {
	manifest := stateManifest{}
	for _, service := range slices.Sorted(maps.Keys(b.states)) {
		if handlers := byService[service]; handlers == nil || handlers[0].serviceKind == kindService {
			b.problemf(service, "States names no object or workflow of this endpoint; correct the name")
		}
		schemas := map[string]json.RawMessage{}
		for _, state := range b.states[service] {
			switch s, err := value.Schema(state.stateType()); {
			case err != nil:
				b.problemf(service, "the state %q has the type %s, which cannot be stored: %w", state.Name(), state.stateType(), err)
			case schemas[state.Name()] != nil:
				b.problemf(service, "the state %q is declared twice; remove one declaration", state.Name())
			default:
				schemas[state.Name()] = s.Render(schema.Validation)
			}
		}
		manifest[service] = schemas
	}
	return manifest
}
