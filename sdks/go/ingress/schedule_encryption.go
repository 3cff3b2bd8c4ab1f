package ingress

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"holdfast/internal/encryption"
)

// encryptScheduleInput returns the form in which a schedule stores its input. Handlers accept a run without one.
func (c *Client) encryptScheduleInput(input []byte, place encryption.Place, isWorkflow bool) ([]byte, error) {
	switch keys := c.keys(); {
	case len(input) == 0 || keys == nil:
		return input, nil
	case isWorkflow:
		return nil, invalidRequest("the input of a scheduled workflow cannot be encrypted, because each run has another key; " +
			"schedule a handler that starts the workflow, or store the input unencrypted with a client that has no keys")
	default:
		return keys.Seal(input, place), nil
	}
}

// encryptPatch encrypts the new input of an update. An input is bound to its key and scope, so a change of either
// encrypts the stored input again.
func (s *ScheduleClient) encryptPatch(ctx context.Context, name string, changes ScheduleChanges, patch map[string]json.RawMessage) error {
	input, hasInput := patch["input"]
	_, hasKey := patch["key"]
	_, hasScope := patch["scope"]
	if s.client.keys() == nil || input == nil && (hasInput || !hasKey && !hasScope) {
		return nil
	}
	info, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	if input == nil {
		if !info.isInputHidden() && !encryption.IsEncrypted(info.input) {
			return nil
		}
		if input, err = info.decryptInput(); err != nil {
			return err
		}
	}
	place := info.inputPlace()
	for field, current := range map[string]*string{"key": &place.Key, "scope": &place.Scope} {
		if slices.Contains(changes.Unset, field) {
			if *current = ""; info.Declared {
				return invalidRequest("the declared %s of the schedule %q is unknown, so its input cannot be encrypted; unset the input too", field, name)
			}
		}
	}
	place.Key, place.Scope = cmp.Or(changes.Set.Key, place.Key), cmp.Or(changes.Set.Scope, place.Scope)
	service, err := fetchScheduleJSON[struct{ Kind string }](ctx, s.client, get("services", info.Service))
	if err == nil {
		patch["input"], err = s.client.encryptScheduleInput(input, place, service.Kind == "workflow")
	}
	return err
}

func (info *ScheduleInfo) inputPlace() encryption.Place {
	return encryption.Place{Kind: encryption.Input, Service: info.Service, Handler: info.Handler, Key: info.Key, Scope: info.Scope}
}

// decryptInput also accepts an unencrypted input, such as that of a declared schedule.
func (info *ScheduleInfo) decryptInput() ([]byte, error) {
	switch {
	case info.isInputHidden():
		return nil, invalidRequest("the input of the schedule %q is hidden; use a token that may read payloads", info.Name)
	case !encryption.IsEncrypted(info.input):
		return info.input, nil
	}
	input, err := info.keys.Open(info.input, info.inputPlace())
	if err != nil {
		return nil, &Error{Code: CodeDecryptionFailed, Message: err.Error(), cause: err}
	}
	return input, nil
}
