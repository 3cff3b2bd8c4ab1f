package wire

import "fmt"

// Reason is the stable code of a [ProtocolError].
type Reason string

// The reasons why bytes or messages are rejected.
const (
	ReasonTruncated          Reason = "truncated"
	ReasonNumberTooLong      Reason = "number-too-long"
	ReasonNumberOutOfRange   Reason = "number-out-of-range"
	ReasonTextInvalid        Reason = "text-invalid"
	ReasonWireTypeInvalid    Reason = "wire-type-invalid"
	ReasonFieldNumberInvalid Reason = "field-number-invalid"
	ReasonFieldMissing       Reason = "field-missing"
	ReasonValueInvalid       Reason = "value-invalid"
	ReasonMessageTypeUnknown Reason = "message-type-unknown"
	ReasonFrameHeaderInvalid Reason = "frame-header-invalid"
	ReasonFrameTooLarge      Reason = "frame-too-large"
)

// ProtocolError reports bytes or a message that the protocol does not allow.
type ProtocolError struct {
	Reason  Reason
	Message string
}

func (e *ProtocolError) Error() string { return e.Message }

func errorf(reason Reason, format string, args ...any) error {
	return &ProtocolError{reason, fmt.Sprintf(format, args...)}
}
