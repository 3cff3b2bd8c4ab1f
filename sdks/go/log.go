package holdfast

import (
	"context"
	"log/slog"
)

// NewLogHandler returns a handler for the records that are logged with a handler's or a step's context, as in
// slog.InfoContext(ctx, ...). It adds the attributes invocationId, service, handler, attempt and, where they
// apply, key and step. It drops the records that a replay repeats, and all records of a compatibility check.
// Other records pass unchanged.
//
// A record that follows the last recorded operation can appear twice after a failure.
func NewLogHandler(next slog.Handler) slog.Handler {
	if _, ok := next.(logHandler); ok {
		return next
	}
	return logHandler{next}
}

type logHandler struct{ next slog.Handler }

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{h.next.WithAttrs(attrs)}
}
func (h logHandler) WithGroup(name string) slog.Handler { return logHandler{h.next.WithGroup(name)} }

func (h logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

func (h logHandler) Handle(ctx context.Context, record slog.Record) error {
	s, ok := ctx.Value(sessionKey{}).(*session)
	if !ok {
		return h.next.Handle(ctx, record)
	}
	if s.check != nil {
		return nil
	}
	e, isStep := ctx.Value(executionKey{}).(*execution)
	// A step may log with the handler's context, and is never replayed.
	if _, isHandler := s.owner.check(); !isStep && isHandler && (s.isUnwinding || s.isReplaying()) {
		return nil
	}
	record = record.Clone()
	record.AddAttrs(s.logAttrs()...)
	if isStep {
		record.AddAttrs(slog.String("step", e.name))
	}
	return h.next.Handle(ctx, record)
}

// isReplaying reports whether an earlier attempt ran the handler's current code. It takes the lock.
func (s *session) isReplaying() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peek() != nil || !s.isLive && (s.cursor < s.passedResult || !s.hasReceived && s.cursor < s.storedResult)
}

func (s *session) logAttrs() []slog.Attr {
	attrs := []slog.Attr{
		slog.String("invocationId", s.start.InvocationID), slog.String("service", s.start.Service),
		slog.String("handler", s.start.Handler), slog.Int("attempt", int(s.start.Attempt)),
	}
	if s.start.Key != "" {
		attrs = append(attrs, slog.String("key", s.start.Key))
	}
	return attrs
}

// loggedText returns the text that can quote payloads only under "holdfast dev" and a test server.
func (s *session) loggedText(full, redacted string) string {
	if s.start.IsDevelopment || s.start.TestTime != 0 {
		return full
	}
	return redacted
}

func (s *session) warn(message string) { s.log(slog.LevelWarn, message, "", "") }

// log may be called with or without the lock. It uses a goroutine, because the application's logger can block.
func (s *session) log(level slog.Level, message, errorText, stack string) {
	attrs := s.logAttrs()
	if errorText != "" {
		attrs = append(attrs, slog.String("error", errorText))
	}
	if stack != "" {
		attrs = append(attrs, slog.String("stack", stack))
	}
	go catchPanic(func() error {
		s.runner.logger.LogAttrs(context.Background(), level, message, attrs...)
		return nil
	})
}
