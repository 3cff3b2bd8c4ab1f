package schema

import (
	"bytes"
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

const integerDigitsMax = int64(len("18446744073709551615"))

var numberPattern = regexp.MustCompile(`^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?`)

// NormalizeIntegers rewrites integers such as 1.0, 1e3 and -0 as plain digits, where the type is an integer. JSON Schema
// allows these forms, but encoding/json does not. data must be valid JSON.
func (s *Schema) NormalizeIntegers(data []byte) []byte {
	var normalized []byte
	copied := 0
	// An invalid null ends the scan early, but such a value is rejected in any case.
	_ = s.scan(data, scanOptions{allowsLoss: true, onInteger: func(rest []byte) {
		if text, length := readInteger(rest); length > 0 {
			start := len(data) - len(rest)
			normalized = append(append(normalized, data[copied:start]...), text...)
			copied = start + length
		}
	}})
	return append(normalized, data[copied:]...)
}

// readInteger returns the plain form of the number at the start of data, and its length in data. The length is 0
// unless it is an integer of at most integerDigitsMax digits. The work does not depend on the value of the exponent.
func readInteger(data []byte) (text string, length int) {
	end := bytes.IndexAny(data, ",]}")
	if end < 0 {
		end = len(data)
	}
	match := numberPattern.FindStringSubmatch(string(data[:end]))
	if match == nil {
		return "", 0
	}
	sign, fraction := match[1], match[3]
	digits := strings.TrimLeft(match[2]+fraction, "0")
	if digits == "" {
		return "0", len(match[0])
	}
	significant := strings.TrimRight(digits, "0")
	exponent, err := strconv.ParseInt(cmp.Or(match[4], "0"), 10, 32)
	zeros := exponent + int64(len(digits)-len(significant)-len(fraction))
	if err != nil || zeros < 0 || int64(len(significant))+zeros > integerDigitsMax {
		return "", 0
	}
	return sign + significant + strings.Repeat("0", int(zeros)), len(match[0])
}
