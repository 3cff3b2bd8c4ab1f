package holdfast

import (
	"context"
	"errors"

	"holdfast/internal/encryption"
	"holdfast/internal/sqlbridge"
)

// This file supplies the options and keys for package hfsql's outbox rows.

func init() {
	sqlbridge.ParseSendOptions, sqlbridge.ParseEmitOptions = parseSendOptions, parseEmitOptions
	sqlbridge.KeysOf = func(ctx context.Context) *encryption.Keyring {
		if s, ok := ctx.Value(sessionKey{}).(*session); ok {
			return s.keyring
		}
		return nil
	}
}

func parseSendOptions(target any, key string, options any) (sqlbridge.SendOptions, error) {
	c, err := configureCall(target.(Target), key, options.([]CallOption))
	if err == nil && c.headers != nil {
		err = errors.New("an outbox row cannot have headers. Put the data in the input")
	}
	return sqlbridge.SendOptions{
		Delay: c.delay.Value, Scope: c.target.Scope, LimitKey: c.target.LimitKey,
		IdempotencyKey: c.target.IdempotencyKey, Queue: c.queueing(),
	}, err
}

func parseEmitOptions(event, payload, options any) (string, sqlbridge.SendOptions, error) {
	command, err := event.(AnyEvent).emitCommand("", payload, options.([]EmitOption))
	return command.Event.Key, sqlbridge.SendOptions{Scope: command.Event.Scope, IdempotencyKey: command.ID}, err
}
