package holdfast

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"holdfast/internal/encryption"
)

// Endpoint is a validated set of handlers that a process serves. It is immutable and safe for concurrent use.
type Endpoint struct {
	handlers     map[handlerName]*handler // includes former names
	interceptors []Interceptor
	keys         *encryption.Keyring // nil without Encrypt
	manifest     []byte
	// olderManifest omits takesNewSeeds, which an older server would treat as a change of the definitions.
	olderManifest []byte
	// negotiatedFields lists the manifest fields in use that an older server would ignore.
	negotiatedFields []string
}

type handlerName struct{ service, handler string }

// NewEndpoint validates the definitions and returns an endpoint that serves them. The error lists every problem.
func NewEndpoint(definitions ...Definition) (*Endpoint, error) {
	b := &endpointBuilder{endpoint: &Endpoint{handlers: map[handlerName]*handler{}}, services: map[string]*handlerOptions{}}
	for i, definition := range definitions {
		if definition == nil {
			b.problemf("endpoint", "definition %d is nil; remove it", i+1)
			continue
		}
		definition.addTo(b)
	}
	manifest := b.build()
	if len(b.problems) > 0 {
		return nil, errors.Join(b.problems...)
	}
	var err error
	if b.endpoint.manifest, err = json.Marshal(manifest); err != nil {
		return nil, fmt.Errorf("holdfast: encode the manifest: %w", err)
	}
	manifest.TakesNewSeeds = false
	if b.endpoint.olderManifest, err = json.Marshal(manifest); err != nil {
		return nil, fmt.Errorf("holdfast: encode the manifest: %w", err)
	}
	return b.endpoint, nil
}

// Manifest returns the JSON document with which the endpoint describes itself to the server.
func (e *Endpoint) Manifest() []byte { return slices.Clone(e.manifest) }

// lookup returns nil if the endpoint does not serve the handler.
func (e *Endpoint) lookup(service, name string) *handler {
	return e.handlers[handlerName{service, name}]
}

// Service sets options for all handlers of a service, object or workflow. A handler's own options take precedence.
// [Documentation], [Metadata] and [RenamedFrom] apply to the service itself.
func Service(name string, options ...ServiceOption) Definition {
	return definitionFunc(func(b *endpointBuilder) {
		if b.services[name] != nil {
			b.problemf(name, "Service is used twice; combine the options")
		}
		b.services[name] = &handlerOptions{}
		applyHandlerOptions(b.services[name], options)
	})
}

// ReleaseName names the release that the endpoint belongs to, such as a version or a Git commit. The default is the
// variable HOLDFAST_RELEASE, or else the commit that a hosting platform or CI system provides in the environment.
func ReleaseName(name string) Definition {
	return definitionFunc(func(b *endpointBuilder) { b.release = name })
}

// endpointBuilder collects definitions and their problems.
type endpointBuilder struct {
	endpoint *Endpoint
	handlers []*handler
	services map[string]*handlerOptions
	states   map[string][]AnyState
	release  string
	problems []error
}

func (b *endpointBuilder) problemf(subject any, format string, args ...any) {
	b.problems = append(b.problems, fmt.Errorf("holdfast: %v: %w", subject, fmt.Errorf(format, args...)))
}

var (
	serviceNamePattern = regexp.MustCompile(`^([a-zA-Z]|_[a-zA-Z0-9])[a-zA-Z0-9._-]{0,199}$`)
	handlerNamePattern = regexp.MustCompile(`^([a-zA-Z]|_[a-zA-Z0-9])[a-zA-Z0-9_]{0,199}$`)
	releaseNamePattern = regexp.MustCompile(`^[A-Za-z0-9][\w.+@/:-]{0,99}$`)
	releaseIDPattern   = regexp.MustCompile(`^(release-\d+$|dp_)`)
	commitPattern      = regexp.MustCompile(`^[0-9a-f]{7,64}$`)
)

const formerNamesMax = 100

// build sorts the handlers, so that the order of the definitions does not change the manifest.
func (b *endpointBuilder) build() endpointManifest {
	if len(b.handlers) == 0 {
		b.problemf("endpoint", "there are no handlers; pass the result of a reference's Handle method")
	}
	slices.SortStableFunc(b.handlers, func(x, y *handler) int { return strings.Compare(x.target.String(), y.target.String()) })
	byService := map[string][]*handler{}
	for _, h := range b.handlers {
		byService[h.target.Service] = append(byService[h.target.Service], h)
		name := handlerName{h.target.Service, h.target.Handler}
		if b.endpoint.handlers[name] != nil {
			b.problemf(h.target, "the handler is defined twice; remove one definition")
		}
		b.endpoint.handlers[name] = h
		if h.responseType != "" && b.endpoint.keys != nil {
			b.problemf(h.target, "ResponseType cannot be combined with Encrypt, because the provider would receive ciphertext; "+
				"serve this handler from an endpoint without keys")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b.services)) {
		if byService[name] == nil {
			b.problemf(name, "Service names a service that has no handlers in this endpoint; correct the name")
		}
	}
	manifest := newEndpointManifest(b.releaseName(), len(b.endpoint.interceptors) > 0)
	taken := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(byService)) {
		for _, service := range b.buildService(name, byService[name]) {
			if service.Name != name && (taken[service.Name] || byService[service.Name] != nil) {
				b.problemf(name, "the former name %q is already in use in this endpoint; remove it from RenamedFrom", service.Name)
			}
			taken[service.Name] = true
			manifest.Services = append(manifest.Services, service)
		}
	}
	for _, h := range b.handlers {
		b.checkFailureHandler(h, taken)
	}
	manifest.State = b.buildState(byService)
	b.endpoint.negotiatedFields = manifest.negotiatedFields()
	return manifest
}

// buildService returns the manifest of a service, followed by one for each of its former names.
func (b *endpointBuilder) buildService(name string, handlers []*handler) []serviceManifest {
	options := b.services[name]
	if options == nil {
		options = &handlerOptions{}
	}
	for _, problem := range options.problems {
		b.problemf(name, "%w", problem)
	}
	kind := handlers[0].serviceKind
	isMain := func(h *handler) bool { return h.target.Kind == KindRun }
	if first := slices.IndexFunc(handlers, isMain); first < 0 && kind == kindWorkflow {
		b.problemf(name, "the workflow has no main handler; add the definition of its NewWorkflow reference")
	} else if slices.ContainsFunc(handlers[first+1:], isMain) {
		b.problemf(name, "the workflow has more than one main handler; use NewWorkflowHandler for the others")
	}
	if kind != kindService && len(options.renamedFrom) > 0 {
		b.problemf(name, "the %s cannot be renamed, because its state is stored under its name; keep the former definition instead", kind)
	}
	var services []serviceManifest
	for _, each := range append([]string{name}, options.renamedFrom...) {
		if !serviceNamePattern.MatchString(each) {
			b.problemf(name, `%q is not a valid service name; start with a letter, and use up to 200 letters, digits, ".", "_" or "-"`, each)
		} else if slices.Contains([]string{"holdfast", "restate", "openapi"}, strings.ToLower(each)) {
			b.problemf(name, "the service name %q is reserved; choose another", each)
		}
		services = append(services, serviceManifest{manifestOptions: options.manifestOptions, Name: each, Kind: kind})
	}
	for _, h := range handlers {
		if h.serviceKind != kind {
			b.problemf(h.target, "the handler is declared for the %s %q, but %s is declared for the %s of that name; use one kind of reference", h.serviceKind, name, handlers[0].target, kind)
		}
		h.hasConcurrentUndos = h.hasConcurrentUndos || options.hasConcurrentUndos
		// A failure handler inherits neither option from a service whose failures it handles.
		if options.onFailure != h.target {
			h.timeout = cmp.Or(h.timeout, options.timeout)
			h.onFailure = cmp.Or(h.onFailure, options.onFailure)
		}
		b.addHandler(h, services)
	}
	return services
}

// addHandler adds h to every name of its service, under each of its own names.
func (b *endpointBuilder) addHandler(h *handler, services []serviceManifest) {
	current := h.manifest()
	current.retainDeliveries(services[0].manifestOptions)
	if h.target.Kind == KindRun && len(h.renamedFrom) > 0 {
		h.problemf("a workflow cannot be renamed, because its state is stored under its name; keep the former definition instead")
	}
	former := current
	former.On = nil
	former.Schedules, former.Documentation = nil, fmt.Sprintf("The former name of %s.", h.target)
	position := len(services[0].Handlers)
	for i := range services {
		for j, name := range append([]string{h.target.Handler}, h.renamedFrom...) {
			if i == 0 && !handlerNamePattern.MatchString(name) {
				h.problemf(`%q is not a valid handler name; start with a letter, and use up to 200 letters, digits or "_"`, name)
			}
			former.Name = name
			services[i].Handlers = append(services[i].Handlers, former)
			if i == 0 && j == 0 {
				continue
			}
			key, fullName := handlerName{services[i].Name, name}, services[i].Name+"/"+name
			if b.endpoint.handlers[key] != nil {
				h.problemf("the former name %q is already in use in this endpoint; remove it from RenamedFrom", fullName)
			}
			b.endpoint.handlers[key], h.formerNames = h, append(h.formerNames, key)
			current.RenamedFrom = append(current.RenamedFrom, fullName)
		}
	}
	services[0].Handlers[position] = current
	if len(current.RenamedFrom) > formerNamesMax {
		h.problemf("there are more than %d former names; remove the oldest", formerNamesMax)
	}
	for _, problem := range h.problems {
		b.problemf(h.target, "%w", problem)
	}
}

// checkFailureHandler checks what this endpoint knows. The server checks handlers of other endpoints at registration.
func (b *endpointBuilder) checkFailureHandler(h *handler, served map[string]bool) {
	switch target := h.onFailure; {
	case target == Target{}:
	case target.Kind == KindRun:
		b.problemf(h.target, "OnFailure names the workflow %s; name a handler that starts the workflow", target.Service)
	case target.Kind != KindPlain && h.target.Kind == KindPlain:
		b.problemf(h.target, "OnFailure names %s, which needs a key; name a handler of a plain service", target)
	case served[target.Service] && b.endpoint.lookup(target.Service, target.Handler) == nil:
		b.problemf(h.target, "OnFailure names %s, which this endpoint does not define; add its definition", target)
	}
}

// commitVariables lists hosting platforms first, because a generic name can be inherited from a base image.
var commitVariables = []string{
	"VERCEL_GIT_COMMIT_SHA", "RENDER_GIT_COMMIT", "RAILWAY_GIT_COMMIT_SHA", "HEROKU_BUILD_COMMIT", "CF_PAGES_COMMIT_SHA",
	"GIT_COMMIT", "GIT_SHA", "COMMIT_SHA", "SOURCE_COMMIT", "GITHUB_SHA", "CI_COMMIT_SHA",
}

func (b *endpointBuilder) releaseName() string {
	name, source := b.release, "ReleaseName"
	if name == "" {
		name, source = strings.TrimSpace(os.Getenv("HOLDFAST_RELEASE")), "HOLDFAST_RELEASE"
	}
	if name != "" {
		if !releaseNamePattern.MatchString(name) || releaseIDPattern.MatchString(name) {
			b.problemf(source, `%q is not a valid release name; start with a letter or digit, use up to 100 letters, digits or "._+@/:-", and avoid the form of an ID ("release-3", "dp_…")`, name)
		}
		return name
	}
	for _, variable := range commitVariables {
		if commit := strings.ToLower(strings.TrimSpace(os.Getenv(variable))); commitPattern.MatchString(commit) {
			return commit[:min(len(commit), 12)]
		}
	}
	return ""
}
