package holdfast

import (
	"errors"
	"fmt"

	"holdfast/internal/sqlbridge"
	"holdfast/internal/wire"
)

// This file converts options to the columns of package hfsql's outbox rows.

func init() {
	sqlbridge.ParseSendOptions, sqlbridge.ParseEmitOptions = parseSendOptions, parseEmitOptions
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

func parseEmitOptions(name, scope, defaultKey string, options any) (string, sqlbridge.SendOptions, error) {
	config := emitConfig{key: wire.Some(defaultKey)}
	for _, option := range options.([]EmitOption) {
		option(&config)
	}
	query, err := NewEvent[Void](name, nil).InScope(scope).query("", config.key.Value)
	if id := config.id; id.Set && (id.Value == "" || !isStorableName(id.Value)) {
		err = fmt.Errorf("the ID must have 1 to %d characters of valid UTF-8", maxNameLength)
	}
	return query.Key, sqlbridge.SendOptions{Scope: scope, IdempotencyKey: config.id.Value}, err
}
