// Package undos marks each expected finding with "want" and its code.
package undos

import (
	"context"

	hf "holdfast"
	"holdfast/hfsql"
)

type machine struct{ ID string }

func create(context.Context) (*machine, error)         { return nil, nil }
func notify(context.Context) error                     { return nil }
func remove[T any](context.Context, *T) error          { return nil }
func insert(context.Context, hfsql.Tx) (int, error)    { return 0, nil }
func revert[T any](context.Context, hfsql.Tx, T) error { return nil }
func refund[T any](T) (call hf.CompensatingCall)       { return call }
func undoMachine() hf.StepOption                       { return hf.Undo(remove[machine]) }
func undoAny[T any]() hf.StepOption                    { return hf.Undo(remove[[]T]) }

func steps(c hf.Context, list func(context.Context) ([]int, error)) {
	hf.Run(c, "", create, hf.Undo(remove[*machine]))
	hf.Run(c, "", create, hf.Undo(remove[machine])) // want undo-type
	hf.Go(c, "", create, undoMachine())             // want undo-type
	hf.Do(c, "", notify, hf.Undo(remove[hf.Void]))
	options := []hf.StepOption{hf.Undo(remove[string])}
	hf.Do(c, "", notify, options...) // want undo-type
	hf.Run(c, "", list, undoAny[int]())
	reused := hf.Undo(remove[hf.Void])
	hf.Do(c, "", notify, reused)
	reused = hf.Undo(remove[*machine])
	hf.Run(c, "", create, reused)
}

func calls(c hf.Context, charge *hf.Handler[string, int], deploy *hf.Workflow[int, string]) {
	charge.Call(c, "", hf.UndoCall(refund[int]))
	charge.Call(c, "", hf.UndoCall(refund[*int])) // want undo-type
	deploy.Future(c, "", 1, hf.UndoCall(refund[string]))
	deploy.Future(c, "", 1, hf.UndoCall(refund[int])) // want undo-type
}

func transactions(c hf.Context, db *hfsql.DB) {
	hfsql.Run(c, db, "", insert, hfsql.Undo(revert[int]))
	hfsql.Run(c, db, "", insert, hfsql.Undo(revert[*int])) // want undo-type
	hfsql.Run(c, db, "", insert, hf.Undo(remove[int]))     // want undo-type
	hfsql.Do(c, db, "", nil, hfsql.Undo(revert[hf.Void]))
}
