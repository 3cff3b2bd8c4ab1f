package value

import (
	"log/slog"
	"sync"
)

var loggedFields sync.Map

// WarnOfDroppedField logs once for each field, through the default logger.
func WarnOfDroppedField(field string) {
	if _, isLogged := loggedFields.LoadOrStore(field, true); !isLogged {
		slog.Warn("holdfast: " + DescribeDroppedField(field))
	}
}

// DescribeDroppedField returns the warning for a field whose contents are not stored.
func DescribeDroppedField(field string) string {
	return field + " is set, but its contents are not stored, because encoding/json does not write them. " +
		"If you need them, implement json.Marshaler and json.Unmarshaler, call RegisterCodec, or copy them to exported, named fields"
}
