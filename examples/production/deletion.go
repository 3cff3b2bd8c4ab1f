package main

import (
	"context"
	"fmt"
	"time"

	hf "holdfast"
)

// Delete belongs to the domain's object, so it never runs concurrently with a rollback.
var Delete = hf.NewObjectHandler[string, hf.Void]("domain", "delete")

// deletion holds the invocation ID of an image's delayed deletion, until that deletion starts.
func deletion(image string) *hf.State[string] { return hf.NewState[string]("deletion/" + image) }

func scheduleDeletion(ctx hf.Context, app, image string) error {
	call, err := Delete.Send(ctx, app, image, hf.Delay(72*time.Hour))
	if err != nil {
		return err
	}
	id, err := call.ID(ctx)
	if err != nil {
		return err
	}
	return deletion(image).Set(ctx, id)
}

func cancelDeletion(ctx hf.Context, image string) error {
	id, ok, err := deletion(image).Lookup(ctx)
	if err != nil {
		return err
	}
	if !ok {
		return fmt.Errorf("choose an image of this app that was replaced in the last three days: %w", ErrNotKept)
	}
	if err := hf.Cancel(ctx, id); err != nil {
		return err
	}
	return deletion(image).Clear(ctx)
}

func (a *App) delete(ctx hf.Context, image string) (hf.Void, error) {
	if err := deletion(image).Clear(ctx); err != nil {
		return hf.Void{}, err
	}
	// An operator can restart a deletion that a rollback has cancelled.
	err := a.checkDomain(ctx, ctx.Invocation().Key, func(live domain) error {
		if live.image == image {
			return fmt.Errorf("%s is live again: %w", image, ErrWasLive)
		}
		return nil
	})
	if err != nil {
		return hf.Void{}, err
	}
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
