package hfsql

import (
	"encoding/json"
	"errors"
	"os"
	"testing"
)

func TestCommitVectors(t *testing.T) {
	var vectors struct {
		Origins []struct{ Origin, Digest string }
		Keys    []struct{ Scope, ObjectKey, Key, ID string }
		Schemas map[Dialect]struct{ History, Commits string }
	}
	data, err := os.ReadFile("../../protocol/vectors/commits.json")
	if err = errors.Join(err, json.Unmarshal(data, &vectors)); err != nil || len(vectors.Origins) == 0 || len(vectors.Keys) == 0 {
		t.Fatalf("cannot read the vectors: %v", err)
	}
	for _, v := range vectors.Origins {
		if got := originDigest(v.Origin); got != v.Digest {
			t.Errorf("got %s, want %+v", got, v)
		}
	}
	for _, v := range vectors.Keys {
		if got := commitID(v.Scope, v.ObjectKey, v.Key); got != v.ID {
			t.Errorf("got %s, want %+v", got, v)
		}
	}
	for _, d := range []Dialect{Postgres, MySQL} {
		if want := vectors.Schemas[d]; d.HistorySchema() != want.History || d.CommitsSchema() != want.Commits {
			t.Errorf("got %s and %s, want %+v", d.HistorySchema(), d.CommitsSchema(), want)
		}
	}
}
