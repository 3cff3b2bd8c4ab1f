package value

import (
	"fmt"
	"strings"
)

// Quote returns s as a JSON string. It escapes only what JSON requires, as the server does. encoding/json escapes more.
func Quote(s string) string {
	quoted := append(make([]byte, 0, len(s)+2), '"')
	for _, b := range []byte(strings.ToValidUTF8(s, "\uFFFD")) {
		if i := strings.IndexByte("\"\\\b\f\n\r\t", b); i >= 0 {
			quoted = append(quoted, '\\', `"\bfnrt`[i])
		} else if b < ' ' {
			quoted = fmt.Appendf(quoted, `\u%04x`, b)
		} else {
			quoted = append(quoted, b)
		}
	}
	return string(append(quoted, '"'))
}
