package schema

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// field is a struct field that encoding/json reads and writes.
type field struct {
	name      string
	typ       reflect.Type
	index     []int // the path through embedded structs
	tagged    bool  // the name comes from a tag
	quoted    bool  // the "string" option applies
	optional  bool  // the encoder may omit the field
	omitsZero bool  // the encoder omits its zero value

	hasOmitEmpty, hasOmitZero bool
}

// fieldsOf returns the JSON fields of a struct, in declaration order.
func fieldsOf(t reflect.Type) ([]field, error) {
	all, err := collectFields(t, nil, []reflect.Type{t}, false)
	if err != nil {
		return nil, err
	}
	// Of the fields with one name, the shallowest wins, and then the tagged one. A tie hides them all.
	var visible []field
	for i, f := range all {
		hidden := false
		for j, other := range all {
			if i != j && other.name == f.name {
				depth := len(other.index) - len(f.index)
				hidden = hidden || depth < 0 || depth == 0 && (other.tagged || !f.tagged)
			}
		}
		if !hidden {
			visible = append(visible, f)
		}
	}
	return visible, nil
}

// collectFields lists every candidate field. enclosing holds t and the structs that embed it.
func collectFields(t reflect.Type, index []int, enclosing []reflect.Type, optional bool) ([]field, error) {
	var fields []field
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("json")
		base, isPointer := f.Type, false
		if base.Name() == "" && base.Kind() == reflect.Pointer {
			base, isPointer = base.Elem(), true
		}
		embedsStruct := f.Anonymous && base.Kind() == reflect.Struct
		if tag == "-" || !f.IsExported() && !embedsStruct {
			continue
		}
		options := strings.Split(tag, ",")
		name, options := options[0], options[1:]
		if strings.ContainsFunc(name, isInvalidInName) {
			name = ""
		}
		path := append(slices.Clip(index), i)
		if embedsStruct && name == "" {
			if slices.Contains(enclosing, base) {
				continue
			}
			inner, err := collectFields(base, path, append(slices.Clip(enclosing), base), optional || isPointer)
			if err != nil {
				return nil, err
			}
			if len(inner) > 0 && isPointer && !f.IsExported() {
				return nil, errUnexportedPointer(t, base)
			}
			fields = append(fields, inner...)
			continue
		}
		if isPointer && !f.IsExported() {
			return nil, errUnexportedPointer(t, base)
		}
		found := field{name: name, typ: f.Type, index: path, tagged: name != ""}
		if name == "" {
			found.name = f.Name
		}
		found.quoted = slices.Contains(options, "string") && scalarType(base.Kind()) != ""
		found.hasOmitEmpty, found.hasOmitZero = slices.Contains(options, "omitempty"), slices.Contains(options, "omitzero")
		found.optional = optional || found.hasOmitZero || found.hasOmitEmpty && f.Type.Kind() != reflect.Struct
		found.omitsZero = found.hasOmitZero || found.hasOmitEmpty && f.Type.Kind() != reflect.Struct && f.Type.Kind() != reflect.Array
		fields = append(fields, found)
	}
	return fields, nil
}

// collectRemoved adds the names that the last struct of enclosing, and the structs that it inlines, declare as removed.
func collectRemoved(removed map[string]bool, enclosing []reflect.Type) {
	t := enclosing[len(enclosing)-1]
	for f := range t.Fields() {
		if names, ok := strings.CutPrefix(f.Tag.Get("holdfast"), "removed="); ok {
			for name := range strings.SplitSeq(names, ",") {
				removed[name] = true
			}
		}
		base := indirect(f.Type)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && name == "" && base.Kind() == reflect.Struct && !slices.Contains(enclosing, base) {
			collectRemoved(removed, append(slices.Clip(enclosing), base))
		}
	}
}

// hasExtendedTag reports whether the last struct of enclosing, or one that it embeds, has a tag to which Go 1.27 gave a
// meaning. Stored values ignore these names and options, so encoding/json must not encode or decode the struct.
func hasExtendedTag(enclosing []reflect.Type) bool {
	for f := range enclosing[len(enclosing)-1].Fields() {
		options := strings.Split(f.Tag.Get("json"), ",")
		if strings.ContainsFunc(options[0], isInvalidInName) || slices.ContainsFunc(options[1:], isExtendedOption) {
			return true
		}
		base := indirect(f.Type)
		if f.Anonymous && base.Kind() == reflect.Struct && !slices.Contains(enclosing, base) &&
			hasExtendedTag(append(slices.Clip(enclosing), base)) {
			return true
		}
	}
	return false
}

// isExtendedOption matches options such as "format:unix", and misspelled ones such as "omitempty ".
func isExtendedOption(option string) bool {
	return option == "embed" || strings.ContainsFunc(option, func(r rune) bool { return !unicode.IsLetter(r) })
}

func errUnexportedPointer(outer, embedded reflect.Type) error {
	return fmt.Errorf("%s embeds a pointer to the unexported struct %s, which encoding/json cannot decode; embed it by value", outer, embedded)
}

func isInvalidInName(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
}

// holdsUnexportedData reports whether a struct has an unexported field that is not blank, empty or tagged "-".
func holdsUnexportedData(t reflect.Type) bool {
	for f := range t.Fields() {
		switch {
		case f.Name == "_" || f.Tag.Get("json") == "-":
		case f.Anonymous && f.Type.Kind() == reflect.Struct:
			if holdsUnexportedData(f.Type) {
				return true
			}
		case !f.IsExported() && f.Type.Size() > 0:
			return true
		}
	}
	return false
}

// hasForeignFields reports whether a struct, or one that it embeds, has unexported fields of another package. Such a
// type, as in "type Expiry time.Time", has the data of the original type without its methods.
func hasForeignFields(t reflect.Type) bool {
	for f := range t.Fields() {
		if !f.IsExported() && t.Name() != "" && f.PkgPath != t.PkgPath() {
			return true
		}
		if f.Anonymous && f.Type.Kind() == reflect.Struct && f.Tag.Get("json") != "-" && hasForeignFields(f.Type) {
			return true
		}
	}
	return false
}
