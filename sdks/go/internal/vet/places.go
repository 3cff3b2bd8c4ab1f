package vet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// A place is a handler's variable, or a part of it. A reference and what it refers to have the same place. The zero
// value stands for all memory that can outlive an attempt, and for memory of unknown origin.
type place struct {
	variable *types.Var
	path     []string // each is ".field", "=constant index", "[other index" or anyPart
}

const anyPart = "["

func (p place) at(part string) place { return place{p.variable, append(slices.Clip(p.path), part)} }

// overlaps reports whether one place may be a part of the other.
func (p place) overlaps(other place) bool {
	for i := range min(len(p.path), len(other.path)) {
		if a, b := p.path[i], other.path[i]; a != b && !strings.HasPrefix(a, anyPart) && !strings.HasPrefix(b, anyPart) {
			return false
		}
	}
	return p.variable == other.variable
}

// covers reports whether an assignment to p replaces all of other.
func (p place) covers(other place) bool {
	return p.variable == other.variable && len(p.path) <= len(other.path) && slices.Equal(p.path, other.path[:len(p.path)])
}

// memory holds what is known about the variables of one handler and the functions that it calls.
type memory struct {
	*checker
	locals   map[*types.Var]bool // declared outside steps
	assigned map[*types.Var]bool
	aliases  map[*types.Var]place
	values   map[*types.Var]ast.Expr // the last value of a variable
	shared   map[*types.Var][]place  // references in these places may lead to dependencies, such as fakes and counters
}

func (m *memory) variable(e ast.Expr) *types.Var {
	name, _ := ast.Unparen(e).(*ast.Ident)
	v, _ := m.info.ObjectOf(name).(*types.Var)
	return v
}

func (m *memory) placeOf(e ast.Expr) place {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		v := m.variable(e)
		if target, ok := m.aliases[v]; ok {
			return target
		} else if m.locals[v] {
			return place{variable: v}
		}
	case *ast.UnaryExpr:
		if e.Op == token.AND {
			return m.placeOf(e.X)
		}
	case *ast.StarExpr:
		return m.contents(e.X)
	case *ast.SliceExpr:
		return m.contents(e.X)
	case *ast.IndexExpr:
		if constant := m.info.Types[e.Index].Value; constant != nil {
			return m.contents(e.X).at("=" + constant.ExactString())
		}
		return m.contents(e.X).at(anyPart + types.ExprString(e.Index))
	case *ast.SelectorExpr:
		if selection := m.info.Selections[e]; selection != nil && selection.Kind() != types.MethodExpr {
			return m.selected(e.X, selection)
		}
	}
	return place{}
}

// selected follows embedded fields. The place of a method is that of its receiver.
func (m *memory) selected(operand ast.Expr, selection *types.Selection) place {
	p, t := m.placeOf(operand), selection.Recv()
	for i, index := range selection.Index() {
		p = m.follow(p, t)
		fields, ok := pointee(t).Underlying().(*types.Struct)
		if !ok || selection.Kind() == types.MethodVal && i == len(selection.Index())-1 {
			break
		}
		p, t = p.at("."+fields.Field(index).Name()), fields.Field(index).Type()
	}
	return p
}

// contents returns the place that e refers to, or its own if it is not a reference.
func (m *memory) contents(e ast.Expr) place {
	if isAddress(e) {
		return m.placeOf(e)
	}
	return m.follow(m.placeOf(e), m.info.TypeOf(e))
}

func (m *memory) follow(p place, t types.Type) place {
	if isReference(t) && slices.ContainsFunc(m.shared[p.variable], func(s place) bool { return len(s.path) <= len(p.path) && s.overlaps(p) }) {
		return place{}
	}
	return p
}

// store marks the parts of p as shared that value does not allocate. A nil value is unknown.
func (m *memory) store(p place, t types.Type, value ast.Expr) {
	if isAddress(value) {
		if literal, ok := ast.Unparen(value).(*ast.UnaryExpr).X.(*ast.CompositeLit); ok {
			value = literal
		}
	}
	switch e := ast.Unparen(value).(type) {
	case *ast.CompositeLit:
		m.storeElements(p, e)
		return
	case *ast.CallExpr:
		switch name := m.builtin(e); {
		case name == "make" || name == "new" || m.isSDK(e.Fun): // The SDK returns decoded copies.
			return
		case name == "append" && m.contents(e.Args[0]).covers(p):
			for _, element := range e.Args[1:] {
				m.store(p.at(anyPart), m.info.TypeOf(element), element)
			}
			return
		}
	}
	if p.variable == nil || t == nil || m.info.Types[value].IsNil() {
		return
	}
	// A struct that holds the Context belongs to one attempt, but what its fields refer to may not.
	if !isReference(t) || !types.IsInterface(t) && holdsContext(t, map[types.Type]bool{}) {
		p = p.at(anyPart)
	}
	if !slices.ContainsFunc(m.shared[p.variable], func(s place) bool { return s.covers(p) }) {
		m.shared[p.variable] = append(m.shared[p.variable], p)
	}
}

func (m *memory) storeElements(p place, literal *ast.CompositeLit) {
	_, isStruct := pointee(m.info.TypeOf(literal)).Underlying().(*types.Struct)
	for _, element := range literal.Elts {
		part := anyPart
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			if element = pair.Value; isStruct {
				part = "." + types.ExprString(pair.Key)
			}
		}
		m.store(p.at(part), m.info.TypeOf(element), element)
	}
}

func (m *memory) builtin(call *ast.CallExpr) string {
	if builtin, ok := m.object(call.Fun).(*types.Builtin); ok {
		return builtin.Name()
	}
	return ""
}

func isAddress(e ast.Expr) bool {
	unary, ok := ast.Unparen(e).(*ast.UnaryExpr)
	return ok && unary.Op == token.AND
}

func isReference(t types.Type) bool {
	if t != nil {
		switch t.Underlying().(type) {
		case *types.Pointer, *types.Map, *types.Slice, *types.Interface:
			return true
		}
	}
	return false
}

func pointee(t types.Type) types.Type {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		return pointer.Elem()
	}
	return t
}
