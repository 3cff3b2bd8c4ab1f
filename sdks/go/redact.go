package holdfast

import (
	"errors"
	"strings"

	"holdfast/internal/wire"
)

// A payloadError has a message that can quote a payload. Callers and handlers receive that message. Logs and the
// message of a failed attempt use the redacted text.
type payloadError struct {
	err      error
	redacted string
}

func (e *payloadError) Error() string { return e.err.Error() }
func (e *payloadError) Unwrap() error { return e.err }

// redactError returns the message of err without any part of a payload. If it has replaced text, details is set to
// that text.
func redactError(err error) (message string, details wire.Opt[string]) {
	var quoting *payloadError
	if !errors.As(err, &quoting) || quoting.Error() == quoting.redacted {
		return err.Error(), details
	}
	return strings.ReplaceAll(err.Error(), quoting.Error(), quoting.redacted), wire.Some(validText(quoting.Error()))
}
