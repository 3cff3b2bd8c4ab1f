package schema

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"sync"
)

// An unwrittenField is an exported field that is not a member of its struct's JSON object.
type unwrittenField struct {
	goName string
	index  []int
}

// DroppedFields returns the Go names of the exported fields that are set in v, but whose contents its JSON lacks. v must
// have been encoded, which shows that it has no cycle.
func (s *Schema) DroppedFields(v reflect.Value) []string {
	var names droppedFields
	names.collect(s, v, "")
	return names
}

type droppedFields []string

func (d *droppedFields) add(name string) {
	if !slices.Contains(*d, name) {
		*d = append(*d, name)
	}
}

// collect visits v, which is in the named field.
func (d *droppedFields) collect(s *Schema, v reflect.Value, name string) {
	switch kind := v.Kind(); {
	case !s.mayDrop || s.codec != nil || !v.IsValid():
	case kind == reflect.Pointer:
		d.collect(s, v.Elem(), name)
	case s.ref != nil:
		d.collect(s.ref, v, name)
	case kind == reflect.Interface || v.Type() == reflect.TypeFor[map[string]any]():
		d.collectDynamic(v.Interface(), name)
	case s.isOpaque:
		if holdsData(v) {
			d.add(cmp.Or(name, v.Type().String()))
		}
	case kind == reflect.Struct:
		d.collectUnwritten(s, v)
		for i := range s.properties {
			if p := &s.properties[i]; p.schema.mayDrop {
				d.collect(p.schema, fieldAt(v, p.index), p.goName)
			}
		}
	case kind == reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			d.collect(s.elem, entry.Value(), name)
		}
	default:
		for i := range v.Len() {
			d.collect(s.elem, v.Index(i), name)
		}
	}
}

var dynamicSchemas sync.Map // from reflect.Type to *Schema

// collectDynamic visits the content of an interface. The usual types need no reflection.
func (d *droppedFields) collectDynamic(value any, name string) {
	switch value := value.(type) {
	case nil, bool, string, int, int64, float64, json.Number:
	case []any:
		for _, item := range value {
			d.collectDynamic(item, name)
		}
	case map[string]any:
		for _, item := range value {
			d.collectDynamic(item, name)
		}
	default:
		t := reflect.TypeOf(value)
		s, isCached := dynamicSchemas.Load(t)
		if !isCached {
			s, _ = builder{isPlain: true, allowsOpaque: true, allowsAnyType: true}.build(t)
			dynamicSchemas.Store(t, s)
		}
		d.collect(s.(*Schema), reflect.ValueOf(value), name)
	}
}

// collectUnwritten checks a struct with marshal methods by a round trip, because reflection cannot tell the struct's own
// methods, which may write every field, from promoted ones.
func (d *droppedFields) collectUnwritten(s *Schema, v reflect.Value) {
	var decoded reflect.Value
	for _, f := range s.unwritten {
		if !holdsData(fieldAt(v, f.index)) {
			continue
		}
		if s.jsonType != "object" && !decoded.IsValid() {
			decoded = roundTrip(v)
		}
		if s.jsonType == "object" || !holdsData(fieldAt(decoded, f.index)) {
			d.add(f.goName)
		}
	}
}

// roundTrip returns as much of v as can be decoded from its JSON.
func roundTrip(v reflect.Value) (decoded reflect.Value) {
	defer func() { _ = recover() }() // A promoted method panics if its embedded pointer is nil.
	decoded = reflect.New(v.Type()).Elem()
	if data, err := new(Schema).Encode(v); err == nil {
		_ = json.Unmarshal(data, decoded.Addr().Interface())
	}
	return decoded
}

// fieldAt returns the invalid Value if an embedded pointer is nil.
func fieldAt(v reflect.Value, index []int) reflect.Value {
	field, _ := v.FieldByIndexErr(index)
	return field
}

// holdsData does not read locks, because other goroutines may be using them.
func holdsData(v reflect.Value) bool {
	if v = reflect.Indirect(v); !v.IsValid() {
		return false
	}
	isLock := v.Type().PkgPath() == "sync" && v.Type() != reflect.TypeFor[sync.Map]()
	return !isLock && !v.IsZero() && !isEmpty(v)
}

// embeddedOpaqueFields returns the embedded structs that hold data, but have no field to promote.
func embeddedOpaqueFields(t reflect.Type) (found []unwrittenField) {
	for _, f := range reflect.VisibleFields(t) {
		if base := indirect(f.Type); f.Anonymous && f.IsExported() && base.Kind() == reflect.Struct && isInlined(t, f.Index) {
			if fields, _ := fieldsOf(base); len(fields) == 0 && holdsUnexportedData(base) {
				found = append(found, unwrittenField{goName(t, f.Index), f.Index})
			}
		}
	}
	return found
}

// isInlined reports whether no tag names or excludes an embedded struct on the path.
func isInlined(t reflect.Type, index []int) bool {
	for i := range index {
		if tag := t.FieldByIndex(index[:i+1]).Tag.Get("json"); tag != "" && tag[0] != ',' {
			return false
		}
	}
	return true
}

// fieldsHiddenByMarshaler returns the fields of a struct that embeds a type such as time.Time, whose promoted marshal
// method writes only that type.
func fieldsHiddenByMarshaler(t reflect.Type) (found []unwrittenField) {
	if t.Kind() != reflect.Struct || !slices.ContainsFunc(reflect.VisibleFields(t), isEmbeddedMarshaler) {
		return nil
	}
	fields, _ := fieldsOf(t)
	for _, f := range fields {
		found = append(found, unwrittenField{goName(t, f.index), f.index})
	}
	return found
}

func isEmbeddedMarshaler(f reflect.StructField) bool {
	pointer := reflect.PointerTo(indirect(f.Type))
	return f.Anonymous && (marshalsJSON(pointer) || marshalsText(pointer))
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

func goName(t reflect.Type, index []int) string { return t.String() + "." + t.FieldByIndex(index).Name }
