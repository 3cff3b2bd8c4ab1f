package holdfast

import (
	"encoding/hex"
	"slices"
	"testing"

	"holdfast/internal/wire"
)

type keyVectors struct {
	AwakeableIDs []struct {
		InvocationID, ID string
		SignalIndex      uint32
	}
	StepKeys []struct {
		Name, InvocationID string
		KeptKeys           wire.KeptKeys
		Steps              []struct {
			Name, Role, Key string
			CompletionID    uint32
		}
	}
	Random []struct {
		Seed                       uint64 `json:",string"`
		Words                      []uint32
		Floats, UUIDs, Alternating []any
	}
	Hashes []struct {
		Bytes string
		Hash  uint32
	}
}

// evaluate returns what fn returns in the first attempt of an invocation whose Start has been changed.
func evaluate[T any](t *testing.T, change func(*wire.Start), fn func(Context) T) T {
	t.Helper()
	result := make(chan T, 1)
	engine := newFakeEngine(t, func(ctx Context) (string, error) {
		result <- fn(ctx)
		return "", nil
	})
	change(&engine.start)
	engine.open()
	return receiveFrom(t, result)
}

func TestKeyVectors(t *testing.T) {
	var vectors keyVectors
	readVectors(t, "keys.json", &vectors)
	if len(vectors.AwakeableIDs)*len(vectors.StepKeys)*len(vectors.Random)*len(vectors.Hashes) == 0 {
		t.Fatal("a list of vectors is missing")
	}

	t.Run("awakeable IDs", func(t *testing.T) {
		for _, vector := range vectors.AwakeableIDs {
			got := evaluate(t, func(start *wire.Start) {
				start.InvocationID, start.FirstAwakeable = vector.InvocationID, vector.SignalIndex
				start.RawID, _ = wire.ParseInvocationID(vector.InvocationID)
			}, func(ctx Context) string {
				id, _ := NewAwakeable[string](ctx)
				return id
			})
			if got != vector.ID {
				t.Errorf("got %s, want %s", got, vector.ID)
			}
		}
	})

	t.Run("step keys", func(t *testing.T) {
		roles := map[string]uint32{"step": wire.RoleStep, "clock": wire.RoleClock, "undo": wire.RoleUndo}
		for _, vector := range vectors.StepKeys {
			keys := newStepKeys(&vector.KeptKeys)
			for _, step := range vector.Steps {
				if got := keys.next(vector.InvocationID, step.Name, roles[step.Role], step.CompletionID); got != step.Key {
					t.Errorf("%s: step %d has the key %s, want %s", vector.Name, step.CompletionID, got, step.Key)
				}
			}
		}
	})

	t.Run("new seeds", func(t *testing.T) {
		first, second := vectors.Random[0], vectors.Random[1]
		got := evaluate(t, func(start *wire.Start) {
			start.RandomSeed = first.Seed
			start.NewSeeds = []wire.NewSeed{{After: 2, RandomSeed: second.Seed}, {After: 4, RandomSeed: first.Seed}}
		}, func(ctx Context) []any {
			return []any{Random(ctx), UUID(ctx), UUID(ctx), UUID(ctx), Random(ctx)}
		})
		want := []any{first.Alternating[0], first.Alternating[1], second.UUIDs[0], second.UUIDs[1], first.Floats[0]}
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})

	t.Run("random values", func(t *testing.T) {
		for _, vector := range vectors.Random {
			random := newSeededRandom(vector.Seed)
			for i, want := range vector.Words {
				if got := random.next(); got != want {
					t.Errorf("seed %d: word %d is %d, want %d", vector.Seed, i, got, want)
				}
			}
			for _, want := range [][]any{vector.Floats, vector.UUIDs, vector.Alternating} {
				got := evaluate(t, func(start *wire.Start) { start.RandomSeed = vector.Seed }, func(ctx Context) (values []any) {
					for _, value := range want {
						if _, isUUID := value.(string); isUUID {
							values = append(values, UUID(ctx))
						} else {
							values = append(values, Random(ctx))
						}
					}
					return values
				})
				if len(got) == 0 || !slices.Equal(got, want) {
					t.Errorf("seed %d: got %v, want %v", vector.Seed, got, want)
				}
			}
		}
	})

	t.Run("hashes", func(t *testing.T) {
		for _, vector := range vectors.Hashes {
			data, _ := hex.DecodeString(vector.Bytes)
			if got := hash32(data); got != vector.Hash {
				t.Errorf("the hash of %q is %d, want %d", data, got, vector.Hash)
			}
		}
	})
}
