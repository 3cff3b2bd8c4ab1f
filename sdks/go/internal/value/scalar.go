package value

import "strconv"

// Many values are a single ID, count or flag, for which setting up encoding/json costs more than the conversion.
// The functions in this file give the same results as the general path, and leave every other case to it. They
// match only predeclared types, which have neither methods nor codecs.

// encodeScalar returns the JSON of v, or nil if v needs the general path.
func encodeScalar(v any) []byte {
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(nil, v)
	case int:
		return encodeSafeInteger(int64(v))
	case int64:
		return encodeSafeInteger(v)
	case string:
		if isPlainText(v) {
			data := append(make([]byte, 0, len(v)+2), '"')
			return append(append(data, v...), '"')
		}
	}
	return nil
}

func encodeSafeInteger(n int64) []byte {
	if n < -maxSafeInteger || n > maxSafeInteger {
		return nil
	}
	return strconv.AppendInt(nil, n, 10)
}

// decodeScalar returns false if data needs the general path. A value that it accepts is valid in every [Mode].
func decodeScalar[T any](data []byte) (result T, ok bool) {
	switch target := any(&result).(type) {
	case *bool:
		*target = string(data) == "true"
		ok = *target || string(data) == "false"
	case *int:
		*target, ok = decodeInteger[int](data)
	case *int64:
		*target, ok = decodeInteger[int64](data)
	case *string:
		if last := len(data) - 1; last > 0 && data[0] == '"' && data[last] == '"' && isPlainText(data[1:last]) {
			*target, ok = string(data[1:last]), true
		}
	}
	return result, ok
}

// decodeInteger accepts only the canonical form, because strconv also parses "+1" and "01", which are not JSON.
func decodeInteger[T int | int64](data []byte) (T, bool) {
	var buf [len("-9223372036854775808")]byte
	if len(data) > len(buf) {
		return 0, false
	}
	n, err := strconv.ParseInt(string(data), 10, 64)
	return T(n), err == nil && string(strconv.AppendInt(buf[:0], int64(T(n)), 10)) == string(data)
}

// isPlainText reports whether text is printable ASCII that needs no escapes.
func isPlainText[T string | []byte](text T) bool {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}
