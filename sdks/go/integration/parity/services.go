package main

import (
	"time"

	hf "holdfast"
)

// A job is the input of a program. tools/go/parity/testing/program.ts describes the fields.
type job struct {
	Run          string      `json:"run"`
	IsMixed      bool        `json:"isMixed"`
	IsSuspending bool        `json:"isSuspending"`
	Program      []operation `json:"program"`
}

// peer returns the language of the job's callees.
func (j job) peer() string {
	if j.IsMixed {
		return "ts"
	}
	return "go"
}

func serviceName(language, name string, isSuspending bool) string {
	if isSuspending {
		name += "-suspending"
	}
	return language + "-" + name
}

// A settlement completes a signal, an awakeable or a promise.
type settlement struct {
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	Target     string `json:"target"` // the ID of the invocation or the awakeable, or the key of the workflow
	Workflow   string `json:"workflow"`
	IsRejected bool   `json:"isRejected"`
}

var received = hf.NewState[[]string]("received")

func programDefinitions() []hf.Definition {
	definitions := []hf.Definition{
		hf.NewHandler[settlement, hf.Void]("go-settler", "settle").Handle(settle),
		hf.NewObjectHandler[string, hf.Void]("go-inbox", "add").Handle(func(ctx hf.Context, name string) (hf.Void, error) {
			names, err := received.Get(ctx)
			if err != nil {
				return hf.Void{}, err
			}
			return hf.Void{}, received.Set(ctx, append(names, name))
		}),
		hf.NewObjectHandler[hf.Void, []string]("go-inbox", "list").Handle(func(ctx hf.Context, _ hf.Void) ([]string, error) {
			names, err := received.Get(ctx)
			return append([]string{}, names...), err
		}),
	}
	for _, isSuspending := range []bool{false, true} {
		root, child := serviceName("go", "root", isSuspending), serviceName("go", "child", isSuspending)
		definitions = append(definitions,
			hf.NewWorkflow[job, []string](root).Handle(interpret, hf.Promises(hf.NewPromise[string]("approval"))),
			hf.NewWorkflowHandler[settlement, hf.Void](root, "settle").Handle(settlePromise),
			hf.NewObjectHandler[job, []string](child, "run").Handle(interpret))
		if isSuspending {
			timeout := hf.InactivityTimeout(time.Millisecond)
			definitions = append(definitions, hf.Service(root, timeout), hf.Service(child, timeout))
		}
	}
	return definitions
}

func settle(ctx hf.Context, s settlement) (none hf.Void, err error) {
	switch {
	case s.Kind == "promise":
		return hf.NewWorkflowHandler[settlement, hf.Void](s.Workflow, "settle").Call(ctx, s.Target, s)
	case s.Kind == "signal":
		return none, hf.NewSignal[string](s.Name).Send(ctx, s.Target, s.Name+" settled")
	case s.IsRejected:
		return none, hf.RejectAwakeable(ctx, s.Target, "rejected")
	}
	return none, hf.ResolveAwakeable(ctx, s.Target, s.Name+" settled")
}

func settlePromise(ctx hf.Context, s settlement) (none hf.Void, err error) {
	promise := hf.NewPromise[string](s.Name)
	if s.IsRejected {
		_, err = promise.Reject(ctx, "rejected")
	} else {
		_, err = promise.Resolve(ctx, s.Name+" settled")
	}
	return none, err
}
