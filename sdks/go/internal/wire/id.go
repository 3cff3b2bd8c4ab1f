package wire

import (
	"encoding/binary"
	"math/bits"
	"strings"
)

// An invocation ID is a prefix and two fixed-width base-62 numbers: the first 8 raw bytes and the other 16, each
// read as a little-endian integer.
const (
	rawIDSize = 24
	idPrefix  = "inv_1"
	idSplit   = len(idPrefix) + 11
	idLength  = idSplit + 22
	base62    = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// FormatInvocationID returns the text form of a raw invocation ID, which must have 24 bytes.
func FormatInvocationID(raw []byte) string {
	var text [idLength]byte
	le := binary.LittleEndian
	copy(text[:], idPrefix)
	formatBase62(text[len(idPrefix):idSplit], 0, le.Uint64(raw))
	formatBase62(text[idSplit:], le.Uint64(raw[16:]), le.Uint64(raw[8:]))
	return string(text[:])
}

// ParseInvocationID returns the 24 raw bytes of an invocation ID, and reports whether text is one.
func ParseInvocationID(text string) ([]byte, bool) {
	if len(text) != idLength || !strings.HasPrefix(text, idPrefix) {
		return nil, false
	}
	overflow, partition, ok1 := parseBase62(text[len(idPrefix):idSplit])
	high, low, ok2 := parseBase62(text[idSplit:])
	if !ok1 || !ok2 || overflow != 0 {
		return nil, false
	}
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(le.AppendUint64(make([]byte, 0, rawIDSize), partition), low), high), true
}

func formatBase62(text []byte, high, low uint64) {
	for i := len(text) - 1; i >= 0; i-- {
		var digit uint64
		low, digit = bits.Div64(high%62, low, 62)
		high /= 62
		text[i] = base62[digit]
	}
}

// base62Digits maps a character to its value, or to -1.
var base62Digits = func() (digits [256]int8) {
	for c := range digits {
		digits[c] = int8(strings.IndexByte(base62, byte(c)))
	}
	return digits
}()

func parseBase62(text string) (high, low uint64, ok bool) {
	for i := range len(text) {
		digit := base62Digits[text[i]]
		lowCarry, lowProduct := bits.Mul64(low, 62)
		overflow, highProduct := bits.Mul64(high, 62)
		var carry uint64
		low, carry = bits.Add64(lowProduct, uint64(digit), 0)
		high, carry = bits.Add64(highProduct, lowCarry, carry)
		if digit < 0 || overflow != 0 || carry != 0 {
			return 0, 0, false
		}
	}
	return high, low, true
}
