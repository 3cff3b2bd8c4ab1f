package value

import (
	"bytes"
	"encoding/base64"
	"errors"

	"holdfast/internal/schema"
)

// Raw is the body of a request. As a whole value, it is stored as tagged bytes, like TypeScript's Uint8Array.
type Raw []byte

const rawPrefix = `{"$bytes":"`

// IsEncodedRaw reports whether data begins like a stored Raw.
func IsEncodedRaw(data []byte) bool { return bytes.HasPrefix(data, []byte(rawPrefix)) }

func encodeRaw(raw Raw) []byte {
	return append(base64.StdEncoding.AppendEncode([]byte(rawPrefix), raw), `"}`...)
}

// decodeRaw also accepts a string as its UTF-8 bytes, which is how operators and schedules pass a body.
func decodeRaw(data []byte) (Raw, error) {
	if len(data) == 0 {
		return Raw{}, nil
	}
	var tree any
	if err := schema.Unmarshal(data, &tree); err != nil {
		return nil, err
	}
	switch tree := tree.(type) {
	case string:
		return Raw(tree), nil
	case map[string]any:
		if text, ok := tree["$bytes"].(string); ok && len(tree) == 1 {
			return base64.StdEncoding.DecodeString(text)
		}
	}
	return nil, errors.New(`a raw body must be a string or {"$bytes": "BASE64"}`)
}
