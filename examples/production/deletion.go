package main

import (
	"context"
	"fmt"
	"maps"
	"time"

	hf "holdfast"
)

var (
	// Delete belongs to the domain's object, so it never runs concurrently with a rollback.
	Delete = hf.NewObjectHandler[string, hf.Void]("domain", "delete")
	// Remove does not, so an unreachable region cannot block a rollback.
	Remove = hf.NewHandler[string, hf.Void]("region", "remove")
)

// deletions holds the invocation ID of each image's delayed deletion, until that deletion starts.
var deletions = hf.NewState[map[string]string]("deletions")

// replaceDeletion returns the previous ID of an image's deletion. The ID "" stands for none.
func replaceDeletion(ctx hf.Context, image, id string) (string, error) {
	before, err := deletions.Get(ctx)
	if err != nil {
		return "", err
	}
	after := map[string]string{}
	maps.Copy(after, before)
	if after[image] = id; id == "" {
		delete(after, image)
	}
	return before[image], deletions.Set(ctx, after)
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
	_, err = replaceDeletion(ctx, image, id)
	return err
}

func cancelDeletion(ctx hf.Context, image string) error {
	id, err := replaceDeletion(ctx, image, "")
	if err != nil {
		return err
	}
	if id == "" {
		return fmt.Errorf("choose an image of this app that was replaced in the last three days: %w", ErrNotKept)
	}
	return hf.Cancel(ctx, id)
}

func (a *App) delete(ctx hf.Context, image string) (hf.Void, error) {
	if _, err := replaceDeletion(ctx, image, ""); err != nil {
		return hf.Void{}, err
	}
	// A restart or a restore can bring back a deletion that a rollback has cancelled.
	err := a.checkDomain(ctx, ctx.Invocation().Key, func(live domain) error {
		if live.image == image {
			return fmt.Errorf("%s is live again: %w", image, ErrWasLive)
		}
		return nil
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
