package main

// These handlers clean up after work that a restore has lost, and that no caller repeats. Both are safe to call again.

import (
	"context"
	"fmt"

	hf "holdfast"
	"holdfast/hfsql"
)

var (
	// Discard removes whatever a failed deployment has left of its image.
	Discard = hf.NewHandler[string, hf.Void]("region", "discard")
	// ScheduleDeletions schedules the deletion of each replaced image of the app that has none.
	ScheduleDeletions = hf.NewObjectHandler[hf.Void, hf.Void]("domain", "scheduleDeletions")
)

func (a *App) discard(ctx hf.Context, image string) (hf.Void, error) {
	if !validImage.MatchString(image) {
		return hf.Void{}, fmt.Errorf("pass an image, as APP-REVISION: %w", ErrInvalid)
	}
	err := hfsql.Do(ctx, a.DB, "discard", func(ctx context.Context, tx hfsql.Tx) error {
		if err := addUndoneMark(ctx, tx, image); err != nil {
			return err
		}
		// This waits for a switch that has taken the mark, and the locking read then sees that switch.
		if err := dropReadyMark(ctx, tx, image); err != nil {
			return err
		}
		was, err := exists(ctx, tx, "switches WHERE image = ? FOR SHARE", image)
		if was {
			return fmt.Errorf("%s is kept, because its switch has committed: %w", image, ErrWasLive)
		}
		return err
	})
	if err != nil {
		return hf.Void{}, err
	}
	return a.remove(ctx, image)
}

func (a *App) scheduleDeletions(ctx hf.Context, _ hf.Void) (hf.Void, error) {
	app := ctx.Invocation().Key
	replaced, err := hfsql.Run(ctx, a.DB, "list replaced images", func(ctx context.Context, tx hfsql.Tx) ([]string, error) {
		return replacedImages(ctx, tx, app)
	}, hfsql.ReadOnly())
	if err != nil {
		return hf.Void{}, err
	}
	ids, err := deletions.Get(ctx)
	if err != nil {
		return hf.Void{}, err
	}
	return hf.Void{}, hf.Cleanup(ctx, func(ctx hf.Context) error {
		for _, image := range replaced {
			if ids[image] != "" {
				continue
			}
			if err := scheduleDeletion(ctx, app, image); err != nil {
				return err
			}
		}
		return nil
	})
}

func replacedImages(ctx context.Context, tx hfsql.Tx, app string) (images []string, err error) {
	rows, err := tx.QueryContext(ctx, "SELECT DISTINCT image FROM ready_images JOIN switches USING (image) WHERE app = ?", app)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var image string
		if err := rows.Scan(&image); err != nil {
			return nil, err
		}
		images = append(images, image)
	}
	return images, rows.Err()
}
