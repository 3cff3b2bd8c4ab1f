package value

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"time"

	"holdfast/internal/schema"
)

// The TypeScript SDK writes a value that JSON cannot represent as an object whose only key is a tag, such as
// {"$date":"…"}. An object with a tag's key but other content, such as {"$set":{"paid":true}}, is ordinary data.

var (
	tagPrefix = []byte(`"$`)
	integer   = regexp.MustCompile(`^(-?)0*(\d+)$`)
	urlScheme = regexp.MustCompile(`^[\x00- ]*[A-Za-z][A-Za-z\d+.-]*:`)
	isoDate   = regexp.MustCompile(`^(\d{4}|[+-]\d{6})-\d\d-\d\d(T[\d:.]+(Z|[+-]\d\d:\d\d))?$`)
)

// undefined is JavaScript's value of that name. It is omitted from objects, and is null in arrays.
type undefined struct{}

func (undefined) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

// tagOf returns the tag and the content of an object that has the form of a tagged value. The writer escapes every such
// object, and replays compare its output, so further checks belong in [isReadable].
func tagOf(object map[string]any) (tag string, content any, ok bool) {
	if len(object) != 1 {
		return "", nil, false
	}
	for tag, content = range object {
	}
	text, isString := content.(string)
	list, isList := content.([]any)
	switch tag {
	case "$undefined":
		ok = content == true
	case "$number":
		ok = text == "NaN" || text == "Infinity" || text == "-Infinity" || text == "-0"
	case "$bigint":
		ok = integer.MatchString(text)
	case "$date":
		ok = content == nil || isoDate.MatchString(text)
	case "$bytes":
		_, err := base64.StdEncoding.DecodeString(text)
		ok = isString && err == nil
	case "$url":
		ok = isString
	case "$set":
		ok = isList
	case "$typed", "$regexp":
		ok = len(list) == 2 && is[string](list[0]) && is[string](list[1])
	case "$error":
		fields, _ := content.(map[string]any)
		ok = is[string](fields["name"]) && is[string](fields["message"])
	case "$map", "$object":
		ok = isList
		for _, entry := range list {
			pair, _ := entry.([]any)
			ok = ok && len(pair) == 2 && (tag == "$map" || is[string](pair[0]))
		}
	}
	return tag, content, ok
}

// isReadable returns false for content that the TypeScript SDK reads as ordinary data.
func isReadable(tag string, content any) bool {
	text, _ := content.(string)
	return tag != "$url" || urlScheme.MatchString(text)
}

func is[T any](value any) bool {
	_, ok := value.(T)
	return ok
}

// rewriter transforms a parsed value. Data without a tagged value keeps its original bytes.
type rewriter struct {
	changed bool
	err     error
}

func rewrite(data []byte, transform func(*rewriter, any) any) ([]byte, error) {
	if !bytes.Contains(data, tagPrefix) {
		return data, nil
	}
	var tree any
	if err := schema.Unmarshal(data, &tree); err != nil {
		return nil, err
	}
	var r rewriter
	if tree = transform(&r, tree); r.err != nil || !r.changed {
		return data, r.err
	}
	if is[undefined](tree) {
		return nil, nil
	}
	return schema.Marshal(tree)
}

// removeTags replaces tagged values with the JSON that encoding/json uses for the corresponding Go types.
func removeTags(data []byte) ([]byte, error) { return rewrite(data, (*rewriter).untag) }

// PlainJSON is like decoding into a [json.RawMessage], but returns data unchanged if it has no plain JSON form.
func PlainJSON(data []byte) []byte {
	if plain, err := removeTags(data); err == nil {
		return plain
	}
	return data
}

// escapeTags wraps ordinary objects that look like tagged values in "$object", so that they are read back unchanged.
func escapeTags(data []byte) ([]byte, error) { return rewrite(data, (*rewriter).escape) }

func (r *rewriter) escape(value any) any {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			value[i] = r.escape(item)
		}
	case map[string]any:
		for name, item := range value {
			value[name] = r.escape(item)
		}
		if tag, content, ok := tagOf(value); ok {
			r.changed = true
			return map[string]any{"$object": []any{[]any{tag, content}}}
		}
	}
	return value
}

func (r *rewriter) untag(value any) any {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			value[i] = r.untag(item)
		}
	case map[string]any:
		if tag, content, ok := tagOf(value); ok && isReadable(tag, content) {
			r.changed = true
			return r.untagContent(tag, content)
		}
		return r.untagMembers(value)
	}
	return value
}

func (r *rewriter) untagMembers(object map[string]any) map[string]any {
	for name, item := range object {
		if object[name] = r.untag(item); is[undefined](object[name]) {
			delete(object, name)
		}
	}
	return object
}

func (r *rewriter) untagContent(tag string, content any) any {
	text, _ := content.(string)
	switch tag {
	case "$undefined":
		return undefined{}
	case "$number":
		if text != "-0" {
			r.err = fmt.Errorf("the number %s has no JSON form; send null or a string instead", text)
		}
		return json.Number(text)
	case "$bigint":
		return json.Number(integer.ReplaceAllString(text, "$1$2"))
	case "$date":
		if len(text) == len(time.DateOnly) {
			return text + "T00:00:00Z"
		}
	case "$typed":
		return content.([]any)[1]
	case "$map", "$object":
		return r.untagEntries(content.([]any))
	}
	return r.untag(content)
}

// untagEntries returns an object if every key is a distinct string or number, and otherwise the list of pairs.
func (r *rewriter) untagEntries(entries []any) any {
	object := make(map[string]any, len(entries))
	for _, entry := range entries {
		pair := r.untag(entry).([]any)
		switch key := pair[0].(type) {
		case string:
			object[key] = pair[1]
		case json.Number:
			object[key.String()] = pair[1]
		}
	}
	if len(object) < len(entries) {
		return entries
	}
	return object
}
