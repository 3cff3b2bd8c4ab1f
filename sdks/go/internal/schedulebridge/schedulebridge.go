// Package schedulebridge lets package ingress encode a schedule in the same way as a manifest does.
package schedulebridge

import (
	"encoding/json"
	"time"
)

// Settings is the JSON form of a holdfast.Schedule.
type Settings struct {
	Name           string          `json:"name,omitempty"`
	Cron           []string        `json:"cron,omitempty"`
	Every          string          `json:"every,omitempty"`
	Zone           string          `json:"zone,omitempty"`
	Start          time.Time       `json:"start,omitzero"`
	End            time.Time       `json:"end,omitzero"`
	Jitter         string          `json:"jitter,omitempty"`
	Overlap        string          `json:"overlap,omitempty"`
	CatchUp        string          `json:"catchUp,omitempty"`
	PauseOnFailure bool            `json:"pauseOnFailure,omitempty"`
	Input          json.RawMessage `json:"input,omitempty"`
	Key            string          `json:"key,omitempty"`
	Scope          string          `json:"scope,omitempty"`
	LimitKey       string          `json:"limitKey,omitempty"`
	Description    string          `json:"description,omitempty"`
	RenamedFrom    []string        `json:"renamedFrom,omitempty"`
}

// Encode takes a holdfast.Schedule, which may be incomplete. Package holdfast sets it during its initialization.
var Encode func(schedule any) (Settings, error)
