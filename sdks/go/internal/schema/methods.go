package schema

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
)

// These functions find the methods that encoding/json calls. They look up the streaming methods by name, because
// encoding/json/v2 cannot be imported with GOEXPERIMENT=nojsonv2.

var (
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textAppender    = reflect.TypeFor[encoding.TextAppender]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func marshalsJSON(t reflect.Type) bool {
	_, isStreaming := t.MethodByName("MarshalJSONTo")
	return isStreaming || t.Implements(reflect.TypeFor[json.Marshaler]())
}

func unmarshalsJSON(t reflect.Type) bool {
	_, isStreaming := t.MethodByName("UnmarshalJSONFrom")
	return isStreaming || t.Implements(reflect.TypeFor[json.Unmarshaler]())
}

func marshalsText(t reflect.Type) bool {
	return t.Implements(textMarshaler) || t.Implements(textAppender)
}

// mayHideMarshalText reports whether t has MarshalText, and embeds a type with AppendText. encoding/json would prefer
// the promoted AppendText, which writes only the embedded value.
func mayHideMarshalText(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && reflect.PointerTo(t).Implements(textMarshaler) &&
		slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
			return f.Anonymous && reflect.PointerTo(indirect(f.Type)).Implements(textAppender)
		})
}

// textValue has only the MarshalText method of its value.
type textValue struct{ encoding.TextMarshaler }
