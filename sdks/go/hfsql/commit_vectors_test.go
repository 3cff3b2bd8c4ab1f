package hfsql

import (
	"encoding/json"
	"errors"
	"os"
	"testing"
)

func TestCommitVectors(t *testing.T) {
	var vectors struct {
		OriginDigests []struct{ Origin, Digest string }
		Keys          []struct{ Scope, ObjectKey, Key, ID string }
		Schemas       map[Dialect]struct{ History, Commits string }
	}
	for _, file := range []string{"keys.json", "commits.json"} {
		data, err := os.ReadFile("../../protocol/vectors/" + file)
		if err = errors.Join(err, json.Unmarshal(data, &vectors)); err != nil {
			t.Fatal(err)
		}
	}
	if len(vectors.OriginDigests) == 0 || len(vectors.Keys) == 0 {
		t.Fatal("a list of vectors is missing")
	}
	for _, v := range vectors.OriginDigests {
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
