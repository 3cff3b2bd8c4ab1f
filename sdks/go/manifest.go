package holdfast

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"holdfast/internal/schedulebridge"
	"holdfast/internal/schema"
	"holdfast/internal/value"
)

const sdkName = "holdfast-sdk-go/0.7.0"

// endpointManifest is the document that the server reads from /discover. See packages/protocol/src/wire/manifest.ts.
type endpointManifest struct {
	Wires             []string          `json:"wires"`
	SDK               string            `json:"sdk"`
	Runtime           string            `json:"runtime"`
	Release           string            `json:"release,omitempty"`
	ExactIntegers     bool              `json:"exactIntegers"`
	Judges            bool              `json:"judges"`
	ReadsTestTime     bool              `json:"readsTestTime"`
	SignalsToNewest   bool              `json:"signalsToNewest"`
	TellsAwaited      bool              `json:"tellsAwaited"`
	KeepsKeys         bool              `json:"keepsKeys"`
	TakesPassed       bool              `json:"takesPassed"`
	TakesFailures     bool              `json:"takesFailures"`
	TakesKeptCommands bool              `json:"takesKeptCommands"`
	TakesNewSeeds     bool              `json:"takesNewSeeds,omitempty"`
	NeedsTrace        bool              `json:"needsTrace,omitempty"`
	EvolvesStructs    bool              `json:"evolvesStructs"`
	Services          []serviceManifest `json:"services"`
	State             stateManifest     `json:"state,omitempty"`
}

func newEndpointManifest(release string, needsTrace bool) endpointManifest {
	return endpointManifest{
		Wires: []string{"native"}, SDK: sdkName, Runtime: "go/" + strings.TrimPrefix(runtime.Version(), "go"),
		Release: release, NeedsTrace: needsTrace, ExactIntegers: true, Judges: true, ReadsTestTime: true,
		SignalsToNewest: true, TellsAwaited: true, KeepsKeys: true, TakesPassed: true, TakesFailures: true, TakesKeptCommands: true,
		EvolvesStructs: true, TakesNewSeeds: true,
	}
}

// negotiatedFields returns the fields in use that the server must list in the header holdfast-accepts-options.
func (m endpointManifest) negotiatedFields() []string {
	used := map[string]bool{}
	for _, service := range m.Services {
		for _, h := range service.Handlers {
			used["timeoutMs"] = used["timeoutMs"] || h.TimeoutMs != 0
			used["onFailure"] = used["onFailure"] || h.OnFailure != Target{}
			used["cancelOn"] = used["cancelOn"] || h.CancelOn != nil
			used["renamedFrom"] = used["renamedFrom"] || h.RenamedFrom != nil
		}
	}
	maps.DeleteFunc(used, func(_ string, isUsed bool) bool { return !isUsed })
	return slices.Sorted(maps.Keys(used))
}

// manifestOptions are the fields that services and handlers share. Durations are pointers, because zero is a valid value.
type manifestOptions struct {
	Documentation          string            `json:"documentation,omitempty"`
	Metadata               map[string]string `json:"metadata,omitempty"`
	InactivityTimeoutMs    *int64            `json:"inactivityTimeoutMs,omitempty"`
	AbortTimeoutMs         *int64            `json:"abortTimeoutMs,omitempty"`
	JournalRetentionMs     *int64            `json:"journalRetentionMs,omitempty"`
	IdempotencyRetentionMs *int64            `json:"idempotencyRetentionMs,omitempty"`
	WorkflowRetentionMs    *int64            `json:"workflowRetentionMs,omitempty"`
	LazyState              bool              `json:"lazyState,omitempty"`
	IngressPrivate         bool              `json:"ingressPrivate,omitempty"`
	RetryPolicy            retryManifest     `json:"retryPolicy,omitzero"`
	Versioning             Versioning        `json:"versioning,omitempty"`
}

type retryManifest struct {
	InitialIntervalMs int64   `json:"initialIntervalMs,omitempty"`
	Factor            float64 `json:"factor,omitempty"`
	MaxIntervalMs     int64   `json:"maxIntervalMs,omitempty"`
	MaxAttempts       int     `json:"maxAttempts,omitempty"`
	OnMaxAttempts     string  `json:"onMaxAttempts,omitempty"`
}

type serviceManifest struct {
	Name string      `json:"name"`
	Kind serviceKind `json:"kind"`
	manifestOptions
	Handlers []handlerManifest `json:"handlers"`
}

type handlerManifest struct {
	Name string      `json:"name"`
	Kind HandlerKind `json:"kind"`
	manifestOptions
	subscriptionManifest
	webhookManifest
	TimeoutMs    int64                      `json:"timeoutMs,omitempty"`
	OnFailure    Target                     `json:"onFailure,omitzero"`
	RenamedFrom  []string                   `json:"renamedFrom,omitempty"`
	Schedules    []schedulebridge.Settings  `json:"schedules,omitempty"`
	Tags         map[string]string          `json:"tags,omitzero"`
	InputSchema  json.RawMessage            `json:"inputSchema,omitempty"`
	OutputSchema json.RawMessage            `json:"outputSchema,omitempty"`
	Promises     map[string]json.RawMessage `json:"promises,omitzero"`
	Certain      serverSchemas              `json:"certain"`
}

// serverSchemas are the schemas with which the server rejects a value before it records it.
type serverSchemas struct {
	Input        *serverSchema            `json:"input,omitempty"`
	Promises     map[string]*serverSchema `json:"promises,omitempty"`
	Fingerprints struct {
		Input    string `json:"input"`
		Promises string `json:"promises"`
	} `json:"fingerprints"`
}

type serverSchema struct {
	Schema           json.RawMessage `json:"schema"`
	IsRequired       bool            `json:"isRequired"`
	UsesDefaultCodec bool            `json:"usesDefaultCodec"`
}

func newServerSchema(t reflect.Type, s *schema.Schema) *serverSchema {
	return &serverSchema{Schema: s.Render(schema.Validation), IsRequired: !value.IsOptional(t), UsesDefaultCodec: true}
}

// manifest describes h under its current name. It also sets h.fingerprint, and adds to h.problems.
func (h *handler) manifest() handlerManifest {
	m := handlerManifest{
		Name: h.target.Handler, Kind: h.target.Kind, manifestOptions: h.manifestOptions,
		TimeoutMs: wholeMilliseconds(h.timeout), OnFailure: h.onFailure, Tags: h.tagsManifest(),
		subscriptionManifest: h.subscriptionManifest(), webhookManifest: h.webhookManifest(),
	}
	var accepted []byte
	if input := h.describe("input", h.inputType); input != nil {
		m.InputSchema, accepted = input.Render(schema.Input), input.Render(schema.Fingerprint)
		// The server starts a failure handler with the input of the failed invocation, which has another schema.
		if !h.takesFailures() {
			m.Certain.Input = newServerSchema(h.inputType, input)
		}
	}
	if output := h.describe("result", h.outputType); output != nil {
		m.OutputSchema = output.Render(schema.Output)
	}
	h.fingerprint = schemaFingerprint(accepted)
	m.Certain.Fingerprints.Input = h.fingerprint
	h.addPromises(&m)
	for i, s := range h.schedules {
		declared, err := s.manifest(h)
		if err != nil {
			h.problemf("schedule %d: %w", i+1, err)
		}
		if slices.ContainsFunc(h.schedules[:i], func(other Schedule) bool { return other.Name == s.Name }) {
			h.problemf("two schedules have the name %q; give each its own Name", s.Name)
		}
		m.Schedules = append(m.Schedules, declared)
	}
	return m
}

// describe returns nil if t allows any value, or cannot be stored.
func (h *handler) describe(what string, t reflect.Type) *schema.Schema {
	s, err := value.Schema(t)
	if err != nil {
		h.problemf("the %s has the type %s, which cannot be stored: %w", what, t, err)
	}
	if err != nil || s.AllowsAnything() {
		return nil
	}
	return s
}

func (h *handler) addPromises(m *handlerManifest) {
	if h.target.Kind != KindRun {
		if len(h.promises) > 0 {
			h.problemf("Promises applies only to the main handler of a workflow; move the option there")
		}
		return
	}
	if len(h.promises) == 0 {
		return
	}
	m.Promises, m.Certain.Promises = map[string]json.RawMessage{}, map[string]*serverSchema{}
	for _, p := range h.promises {
		if p.Name() == "" || m.Promises[p.Name()] != nil {
			h.problemf("the promise name %q is empty or declared twice; give each promise its own name", p.Name())
		}
		m.Promises[p.Name()] = json.RawMessage("true")
		if s := h.describe("promise "+p.Name(), p.valueType()); s != nil {
			m.Promises[p.Name()] = s.Render(schema.Input)
			m.Certain.Promises[p.Name()] = newServerSchema(p.valueType(), s)
		}
	}
	all, _ := json.Marshal(m.Promises) // The schemas are valid JSON.
	m.Certain.Fingerprints.Promises = schemaFingerprint(all)
}

// tagsManifest returns an empty map for computed tags, whose names are not known in advance.
func (h *handler) tagsManifest() map[string]string {
	if h.tagFunc != nil {
		if h.tagInput != h.inputType {
			h.problemf("the Tags function takes %s; change it to the handler's input type, %s", h.tagInput, h.inputType)
		}
		if h.tagPaths != nil {
			h.problemf("Tag and Tags cannot be combined; return all tags from the Tags function")
		}
		return map[string]string{}
	}
	if len(h.tagPaths) > tagsMax {
		h.problemf("there are %d tags; keep at most %d", len(h.tagPaths), tagsMax)
	}
	for _, name := range slices.Sorted(maps.Keys(h.tagPaths)) {
		if !tagNamePattern.MatchString(name) {
			h.problemf(`%q is not a valid tag name; start with a letter, and use up to 64 letters, digits, ".", "_" or "-"`, name)
		}
	}
	return h.tagPaths
}

func schemaFingerprint(rendered []byte) string {
	sum := sha256.Sum256(rendered)
	return hex.EncodeToString(sum[:6])
}
