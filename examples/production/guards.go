package main

// The table ready_images lists the images that run in every region without traffic. A switch, a rollback and a deletion each take
// the image's row, so only one of them happens. Holdfast's state alone cannot decide that: an operator can cancel, kill or restart
// a switch without its workflow, restart a successful workflow, or restore an older log.
//
// The table undone_images lists the images whose removal has begun since their last build. A restored workflow does not know that it
// was undone after the backup, and would otherwise switch to instances that no longer exist.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	hf "holdfast"
	"holdfast/hfsql"
)

var (
	ErrNotReady = hf.NewError("image-not-ready").WithStatus(409)
	ErrWasLive  = hf.NewError("image-was-live").WithStatus(409)
)

// markReady permits one switch to the image. Undos run newest first, so that permission ends before any instance is stopped.
// Once an image has been live, only its domain changes the mark.
func (a *App) markReady(ctx hf.Context, image string) error {
	return hfsql.Do(ctx, a.DB, "mark ready", func(ctx context.Context, tx hfsql.Tx) error {
		if was, err := wasLive(ctx, tx, image); err != nil || was {
			return err
		}
		undone, err := exists(ctx, tx, "undone_images WHERE image = ? FOR SHARE", image)
		if err != nil {
			return err
		}
		if undone {
			return fmt.Errorf("%s has been undone: %w", image, ErrNotReady)
		}
		return addReadyMark(ctx, tx, image)
	}, hfsql.Undo(func(ctx context.Context, tx hfsql.Tx, _ hf.Void) error {
		if was, err := wasLive(ctx, tx, image); err != nil || was {
			return err
		}
		return dropReadyMark(ctx, tx, image)
	}))
}

func dropReadyMark(ctx context.Context, tx hfsql.Tx, image string) error {
	_, err := tx.ExecContext(ctx, "DELETE FROM ready_images WHERE image = ?", image)
	return err
}

func addReadyMark(ctx context.Context, tx hfsql.Tx, image string) error {
	_, err := tx.ExecContext(ctx, "REPLACE INTO ready_images (image) VALUES (?)", image)
	return err
}

func takeReadyMark(ctx context.Context, tx hfsql.Tx, image string) error {
	result, err := tx.ExecContext(ctx, "DELETE FROM ready_images WHERE image = ?", image)
	if err != nil {
		return err
	}
	if count, err := result.RowsAffected(); err != nil || count > 0 {
		return err
	}
	return fmt.Errorf("%s is already live, or has been undone or deleted: %w", image, ErrNotReady)
}

// undo calls remove unless the image has ever been live. Its error opens an incident, and the image stays until it is replaced.
func (a *App) undo(ctx context.Context, image string, remove func() error) error {
	was, err := wasLive(ctx, a.Pool, image)
	if err != nil {
		return err
	}
	if was {
		return fmt.Errorf("%s is kept, because its switch has committed: %w", image, ErrWasLive)
	}
	if err := addUndoneMark(ctx, a.Pool, image); err != nil {
		return err
	}
	return remove()
}

func addUndoneMark(ctx context.Context, db hfsql.Tx, image string) error {
	_, err := db.ExecContext(ctx, "INSERT INTO undone_images (image) VALUES (?) ON DUPLICATE KEY UPDATE image = image", image)
	return err
}

func clearUndoneMark(ctx context.Context, db hfsql.Tx, image string) error {
	_, err := db.ExecContext(ctx, "DELETE FROM undone_images WHERE image = ?", image)
	return err
}

func wasLive(ctx context.Context, db hfsql.Tx, image string) (bool, error) {
	return exists(ctx, db, "switches WHERE image = ?", image)
}

// exists reports whether "SELECT 1 FROM", followed by rows, has a result.
func exists(ctx context.Context, db hfsql.Tx, rows, image string) (bool, error) {
	err := db.QueryRowContext(ctx, "SELECT 1 FROM "+rows, image).Scan(new(int))
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}
