package main

import (
	"context"
	"fmt"

	hf "holdfast"
)

var ErrWasLive = hf.NewError("image-was-live").WithStatus(409)

// undo calls remove unless the image has ever been live. A workflow can fail although its switch has committed: an operator
// can cancel or kill the switch, restart a successful workflow, or restore an older log. The database therefore decides.
// The error opens an incident, and the image stays until a newer release replaces it.
func (a *App) undo(ctx context.Context, image string, remove func() error) error {
	var wasLive bool
	err := a.Pool.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM switches WHERE image = ?)", image).Scan(&wasLive)
	if err != nil {
		return err
	}
	if wasLive {
		return fmt.Errorf("%s is kept, because its switch has committed: %w", image, ErrWasLive)
	}
	return remove()
}
