package holdfast

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

func TestKeptResultMovesToItsNewPlace(t *testing.T) {
	parse := func(text string) *Keyring {
		keys, err := ParseKeyring(text)
		if err != nil {
			t.Fatal(err)
		}
		return keys
	}
	old := parse("old:" + testKey)
	kept, _ := old.EncryptValue("receipt", `{"kind":"step","journal":"ab","completionId":5}`)
	restart := func(keys *Keyring) *fakeEngine {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			return Run(ctx, "charge", func(context.Context) (string, error) { return "charged again", nil })
		}, Encrypt(keys))
		input, _ := keys.EncryptValue(Void{}, `{"kind":"input","service":"program","handler":"run","key":"k"}`)
		e.journal[0] = &wire.Command{Type: wire.TypeInput, Value: input}
		e.start.Kept = fmt.Sprintf(`[{"identity":"run:charge","occurrence":0,"value":%q,"origin":{"journal":"ab","completionId":5}}]`,
			base64.StdEncoding.EncodeToString(kept))
		return e.open()
	}

	onlyNew := parse("new:" + testKey)
	if failure := restart(onlyNew).attemptError(); failure.Behavior != wire.BehaviorPause || !strings.Contains(failure.Message, `the key "old"`) {
		t.Errorf("without the old key, got %+v", failure)
	}
	stored := restart(parse("new:" + testKey + ",old:" + testKey)).until(wire.TypeProposeRunCompletion).(*wire.ProposeRunCompletion).Result.Value
	place := encryption.Place{Kind: encryption.Step, Journal: "7", CompletionID: 1}
	if result, err := (*encryption.Keyring)(onlyNew).Open(stored, place); string(result) != `"receipt"` {
		t.Errorf("got %s, %v", result, err)
	}
}
