package holdfast

import (
	"context"
	"time"

	"holdfast/internal/wire"
)

// Sleep waits for d, on the server's clock. A long sleep uses no resources in the handler's process, and survives
// restarts. A replay keeps the recorded end.
func Sleep(ctx Context, d time.Duration) error {
	c, err := enter(ctx, "Sleep")
	if err != nil {
		return err
	}
	return c.awaitSleep(d)
}

// SleepUntil is [Sleep] with an end time.
func SleepUntil(ctx Context, t time.Time) error {
	c, err := enter(ctx, "SleepUntil")
	if err != nil {
		return err
	}
	return c.awaitSleep(t.Sub(c.session.now()))
}

// After starts a durable timer, for use with [Select].
func After(ctx Context, d time.Duration) *Future[Void] {
	c, err := enter(ctx, "After")
	if err != nil {
		return failedFuture[Void](err)
	}
	return &Future[Void]{c.sleep(d)}
}

func (c *handlerContext) awaitSleep(d time.Duration) error {
	op := c.sleep(d)
	_, err := c.await(op)
	if err == nil {
		c.session.receiveStatus(op)
	}
	return err
}

func (c *handlerContext) sleep(d time.Duration) *operation {
	command := &wire.Command{Type: wire.TypeSleep}
	c.session.setDelay(command, d)
	return c.request(command)
}

// setDelay needs no lock. The server prefers the duration, so the two clocks may differ.
func (s *session) setDelay(command *wire.Command, d time.Duration) {
	ms := ceilMs(d)
	command.At, command.AfterMs = uint64(s.now().UnixMilli())+ms, wire.Some(ms)
}

// ceilMs rounds up, so that no wait ends early.
func ceilMs(d time.Duration) uint64 {
	if d <= 0 {
		return 0
	}
	return uint64((d-1)/time.Millisecond) + 1
}

// Now records the current time, in UTC and whole milliseconds. A replay returns the recorded time.
func Now(ctx Context) (time.Time, error) {
	c, err := enter(ctx, "Now")
	if err != nil {
		return time.Time{}, err
	}
	ms, err := get[int64](c, c.startStep(&step{
		stepConfig: stepConfig{role: wire.RoleClock}, name: clockStepName, values: ctx,
		fn: func(context.Context) (any, error) { return c.session.now().UnixMilli(), nil },
	}))
	if err != nil {
		return time.Time{}, err
	}
	return time.UnixMilli(ms).UTC(), nil
}
