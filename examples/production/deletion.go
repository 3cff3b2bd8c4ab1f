package main

import (
	"context"
	"fmt"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
)

var (
	// Delete belongs to the domain's object, so it never runs concurrently with a rollback.
	Delete = hf.NewObjectHandler[string, hf.Void]("domain", "delete")
	// Remove does not, so an unreachable region cannot block a rollback.
	Remove = hf.NewHandler[string, hf.Void]("region", "remove")
)

// deletions holds the invocation ID of each image's delayed deletion, until that deletion starts.
var deletions = hf.NewState[map[string]string]("deletions")

// setDeletion removes the image's entry if id is "".
func setDeletion(ctx hf.Context, image, id string) error {
	ids, err := deletions.Get(ctx)
	if err != nil {
		return err
	}
	if ids == nil {
		ids = map[string]string{}
	}
	if ids[image] = id; id == "" {
		delete(ids, image)
	}
	return deletions.Set(ctx, ids)
}

func pendingDeletion(ctx hf.Context, image string) (string, error) {
	ids, err := deletions.Get(ctx)
	if err == nil && ids[image] == "" {
		err = fmt.Errorf("choose an image of this app that was replaced in the last three days: %w", ErrNotKept)
	}
	return ids[image], err
}

func scheduleDeletion(ctx hf.Context, app, image string) error {
	call, err := Delete.Send(ctx, app, image, hf.Delay(72*time.Hour))
	if err != nil {
		return err
	}
	id, err := call.ID(ctx)
	if err != nil {
		return err
	}
	return setDeletion(ctx, image, id)
}

func cancelDeletion(ctx hf.Context, image string) error {
	id, err := pendingDeletion(ctx, image)
	if err != nil {
		return err
	}
	if err := hf.Cancel(ctx, id); err != nil {
		return err
	}
	return setDeletion(ctx, image, "")
}

func (a *App) delete(ctx hf.Context, image string) (hf.Void, error) {
	if err := setDeletion(ctx, image, ""); err != nil {
		return hf.Void{}, err
	}
	err := hfsql.Do(ctx, a.DB, "withdraw", func(ctx context.Context, tx hfsql.Tx) error {
		return takeReadyMark(ctx, tx, image)
	})
	if err != nil {
		return hf.Void{}, err
	}
	_, err = Remove.Send(ctx, image)
	return hf.Void{}, err
}

func (a *App) remove(ctx hf.Context, image string) (hf.Void, error) {
	for _, region := range regions {
		err := hf.Do(ctx, "stop in "+region, func(ctx context.Context) error {
			return a.Platform.Stop(ctx, Instance{Region: region, Image: image})
		})
		if err != nil {
			return hf.Void{}, err
		}
	}
	return hf.Void{}, hf.Do(ctx, "delete", func(ctx context.Context) error {
		return a.Platform.DeleteImage(ctx, image)
	})
}
