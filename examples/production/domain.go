package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	hf "holdfast"
	"holdfast/hfsql"
)

// The key of the object is the name of the app, so the switches of one app run one at a time.
var (
	Switch        = hf.NewObjectHandler[Release, hf.Void]("domain", "switch")
	RollBack      = hf.NewObjectHandler[Rollback, hf.Void]("domain", "rollBack")
	ErrSuperseded = hf.NewError("superseded-release").WithStatus(409)
	ErrNotKept    = hf.NewError("image-not-kept").WithStatus(409)
)

// Rollback names the image that it replaces, so a late request cannot replace a newer one.
type Rollback struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// domain is a row of the table domains, which your routers read. Its revision is the highest that has ever been live.
type domain struct {
	image    string
	revision int64
}

func (d domain) accepts(release Release) error {
	if release.Revision <= d.revision {
		return fmt.Errorf("revision %d of %s has already been live: %w", d.revision, release.App, ErrSuperseded)
	}
	return nil
}

// checkRevision rejects an outdated release before it has any effect. The switch checks again.
// A release that has already reached its switch continues, because a restore may have lost the result of that switch.
func (a *App) checkRevision(ctx hf.Context, release Release) error {
	return hfsql.Do(ctx, a.DB, "check revision", func(ctx context.Context, tx hfsql.Tx) error {
		live, err := readDomain(ctx, tx, release.App, "")
		if err != nil || live.image == release.Image() {
			return err
		}
		if ready, err := exists(ctx, tx, "ready_images WHERE image = ?", release.Image()); err != nil || ready {
			return err
		}
		return live.accepts(release)
	}, hfsql.ReadOnly())
}

func (a *App) switchTo(ctx hf.Context, release Release) (hf.Void, error) {
	return hf.Void{}, a.route(ctx, func(live domain) (domain, error) {
		return domain{release.Image(), release.Revision}, live.accepts(release)
	})
}

// rollBack keeps the domain's revision, so a release that was already outdated stays outdated.
func (a *App) rollBack(ctx hf.Context, rollback Rollback) (hf.Void, error) {
	if _, err := pendingDeletion(ctx, rollback.To); err != nil {
		return hf.Void{}, err
	}
	return hf.Void{}, hf.Cleanup(ctx, func(ctx hf.Context) error {
		err := a.route(ctx, func(live domain) (domain, error) {
			if live.image != rollback.From {
				return live, fmt.Errorf("%s is live instead of %s: %w", live.image, rollback.From, ErrSuperseded)
			}
			return domain{rollback.To, live.revision}, nil
		})
		if err != nil {
			return err
		}
		return cancelDeletion(ctx, rollback.To)
	})
}

// route changes the domain in a transaction that commits exactly once, and schedules the deletion of the replaced image.
// A cancellation cannot separate the two.
func (a *App) route(ctx hf.Context, change func(live domain) (domain, error)) error {
	app := ctx.Invocation().Key
	return hf.Cleanup(ctx, func(ctx hf.Context) error {
		replaced, err := hfsql.Run(ctx, a.DB, "switch", func(ctx context.Context, tx hfsql.Tx) (string, error) {
			live, err := readDomain(ctx, tx, app, "FOR UPDATE")
			if err != nil {
				return "", err
			}
			next, err := change(live)
			if err != nil {
				return "", err
			}
			if err := takeReadyMark(ctx, tx, next.image); err != nil {
				return "", err
			}
			if live.image != "" {
				if err := addReadyMark(ctx, tx, live.image); err != nil {
					return "", err
				}
			}
			return live.image, writeDomain(ctx, tx, app, next)
		})
		if err != nil || replaced == "" {
			return err
		}
		return scheduleDeletion(ctx, app, replaced)
	})
}

func readDomain(ctx context.Context, tx hfsql.Tx, app, lock string) (live domain, err error) {
	row := tx.QueryRowContext(ctx, "SELECT image, revision FROM domains WHERE app = ? "+lock, app)
	if err = row.Scan(&live.image, &live.revision); errors.Is(err, sql.ErrNoRows) {
		return domain{}, nil
	}
	return live, err
}

func writeDomain(ctx context.Context, tx hfsql.Tx, app string, next domain) error {
	_, err := tx.ExecContext(ctx, "REPLACE INTO domains (app, image, revision) VALUES (?, ?, ?)", app, next.image, next.revision)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, "INSERT INTO switches (app, image) VALUES (?, ?)", app, next.image)
	return err
}
