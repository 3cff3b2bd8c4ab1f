package vet

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
)

// These limits bound the work for one handler. Reaching one can only hide a finding.
const (
	maxCalls      = 5_000
	maxReferences = 10 // from one function variable to the next
)

// These describe functions whose source is not examined, by their full names.
var (
	// decoders fill the pointers that they receive in a last parameter of an interface type.
	decoders = regexp.MustCompile(`\.(Scan|StructScan|Unmarshal|Decode)$|^fmt\.[SF]scan|^errors\.As$|^encoding/binary\.Read$`)
	// mutators change their receiver, or else their first argument.
	mutators = regexp.MustCompile(`^(copy|delete|clear|maps\.(Copy|Insert|DeleteFunc)|slices\.(Sort|SortFunc|SortStableFunc|Reverse)|` +
		`sort\.(Strings|Ints|Slice|SliceStable)|crypto/rand\.Read|\(\*(bytes\.Buffer|strings\.Builder)\)\.(Write.*|ReadFrom)|` +
		`\(net/(http\.Header|url\.Values)\)\.(Add|Set|Del)|(sync/atomic|\(\*sync(/atomic\..*|\.Map)\))\.(Add|Store|Swap).*)$`)
	resetters = regexp.MustCompile(`^(clear|\(\*(bytes\.Buffer|strings\.Builder)\)\.Reset)$`)
	loggers   = regexp.MustCompile(`^(\(\*)?log(/slog)?\.|^fmt\.Print|^print(ln)?$`)
)

func (t *tracer) call(call *ast.CallExpr) {
	callee, method := t.resolve(call.Fun)
	switch builtin := t.builtin(call); {
	case t.isSDK(call.Fun):
		t.callSDK(call)
	case callee != nil && t.isIsolated(callee, method, call.Args):
		t.children(call)
	case callee != nil:
		t.enter(callee, method, call.Args)
	case builtin == "len" || builtin == "cap":
		t.readKeys(call.Args[0])
	case builtin == "panic":
		t.children(call)
		t.flow = unreachable
	default:
		name := builtin + t.function(call.Fun)
		if name == "cmp.Or" {
			t.noteAlternatives(call.Args)
		}
		t.tolerateIf(loggers.MatchString(name), func() { t.callUnexamined(call, name) })
	}
}

// isIsolated reports whether a callee cannot reach the handler's variables. If it has steps, it is traced on its own.
func (t *tracer) isIsolated(callee ast.Node, method *ast.SelectorExpr, arguments []ast.Expr) bool {
	if _, isLiteral := callee.(*ast.FuncLit); isLiteral || method != nil && t.placeOf(method).variable != nil {
		return false
	}
	return !slices.ContainsFunc(arguments, func(argument ast.Expr) bool {
		function, _ := t.resolve(argument)
		return function != nil || t.referent(argument).variable != nil
	})
}

func (t *tracer) callSDK(call *ast.CallExpr) {
	t.children(call)
	for _, argument := range call.Args {
		if _, isFunction := t.info.TypeOf(argument).Underlying().(*types.Signature); !isFunction {
			continue
		}
		switch t.object(call.Fun).Name() {
		case "Run", "Do", "Go":
			t.runStep(argument)
		case "Cleanup", "PointOfNoReturn":
			t.mayCall(argument)
		case "Undo", "UndoCall", "Defer":
			t.late = append(t.late, argument)
		}
	}
}

func (t *tracer) callUnexamined(call *ast.CallExpr, name string) {
	subject, _ := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	var target ast.Expr
	var changed place
	if t.info.Selections[subject] != nil {
		target, changed = subject.X, t.placeOf(subject)
	} else if len(call.Args) > 0 {
		target, changed = call.Args[0], t.contents(call.Args[0])
	}
	if resetters.MatchString(name) {
		t.overwrite(changed)
	}
	t.read(call.Fun, false)
	for i, argument := range call.Args {
		parameter, isLast := t.parameterType(call, i)
		t.pass(argument, parameter, isLast && decoders.MatchString(name))
	}
	if mutators.MatchString(name) {
		t.write(changed.at(anyPart), target, false)
	}
}

// pass hands an argument to an unexamined function. A pointer alone proves no write, because many APIs read one.
func (t *tracer) pass(argument ast.Expr, parameter types.Type, isDecoded bool) {
	p, argumentType := t.referent(argument), t.info.TypeOf(argument)
	if isDecoded && pointee(argumentType) != argumentType && types.IsInterface(parameter) && !isNamed(parameter, "io", "Reader") {
		t.read(argument, true)
		if t.overwrite(p); !isAddress(argument) {
			p = p.at(anyPart) // The pointer itself does not change.
		}
		t.write(p, argument, false)
		return
	}
	t.read(argument, false)
	if _, isFunction := argumentType.Underlying().(*types.Signature); isFunction {
		t.mayCall(argument)
	} else if t.isOutputBuffer(argument, parameter) {
		t.write(p.at(anyPart), argument, false)
	} else if isAddress(argument) && !t.assigned[p.variable] {
		t.write(p, argument, true)
	}
}

func (t *tracer) isOutputBuffer(value ast.Expr, usedAs types.Type) bool {
	if !isNamed(usedAs, "io", "Writer") {
		return false
	}
	buffer := pointee(t.info.TypeOf(value))
	return isNamed(buffer, "bytes", "Buffer") || isNamed(buffer, "strings", "Builder")
}

func (t *tracer) parameterType(call *ast.CallExpr, index int) (_ types.Type, isLast bool) {
	signature, ok := t.info.TypeOf(call.Fun).Underlying().(*types.Signature)
	if !ok || signature.Params().Len() == 0 {
		return types.Typ[types.Invalid], false
	}
	last := signature.Params().Len() - 1
	parameter := signature.Params().At(min(index, last)).Type()
	if slice, ok := parameter.(*types.Slice); ok && signature.Variadic() && index >= last && !call.Ellipsis.IsValid() {
		return slice.Elem(), true
	}
	return parameter, index >= last
}

// resolve returns the literal or declaration of a function value, if it is known, and for a method also its selector.
func (t *tracer) resolve(e ast.Expr) (function ast.Node, method *ast.SelectorExpr) {
	for range maxReferences {
		if value := t.values[t.variable(e)]; value != nil {
			e = value
		} else if call, ok := ast.Unparen(e).(*ast.CallExpr); ok {
			e = returnedValue(t.declarationOf(call.Fun))
		}
	}
	if literal, ok := ast.Unparen(e).(*ast.FuncLit); ok {
		return literal, nil
	}
	method, _ = ast.Unparen(e).(*ast.SelectorExpr)
	selection := t.info.Selections[method]
	if declaration := t.declarationOf(e); declaration != nil && (selection == nil || selection.Kind() == types.MethodVal) {
		return declaration, method
	}
	return nil, nil
}

func (t *tracer) mayCall(function ast.Expr) {
	if callee, method := t.resolve(function); callee != nil {
		skipped := t.flow
		t.enter(callee, method, nil)
		t.join(skipped)
	}
}

// enter traces a call. Without arguments, the values of the parameters are unknown.
func (t *tracer) enter(function ast.Node, method *ast.SelectorExpr, arguments []ast.Expr) {
	if t.calls++; t.calls > maxCalls {
		t.writes = nil
		return
	}
	receiver, signature, body := partsOf(function)
	if body == nil || slices.ContainsFunc(t.frames, func(f *frame) bool { return f.function == function }) {
		return
	}
	t.bindParameters(function, signature, arguments)
	for _, name := range namesOf(receiver) {
		t.bindReceiver(t.variable(name), method)
	}
	f := &frame{function: function, returned: unreachable}
	for _, name := range namesOf(signature.Results) {
		if name != nil {
			t.declare(t.variable(name))
			f.results = append(f.results, name)
		}
	}
	t.frames = append(t.frames, f)
	t.children(body)
	t.join(f.returned)
	for _, call := range slices.Backward(f.deferred) {
		t.tolerateIf(true, func() { t.call(call) }) // It usually releases a resource of the attempt.
	}
	for _, result := range f.results {
		t.readResult(result)
	}
	t.frames = t.frames[:len(t.frames)-1]
}

func (t *tracer) bindParameters(function ast.Node, signature *ast.FuncType, arguments []ast.Expr) {
	names := namesOf(signature.Params)
	for _, argument := range arguments {
		t.read(argument, len(arguments) == len(names) && t.referent(argument).variable != nil)
	}
	for i, name := range names {
		switch v := t.variable(name); {
		case v == nil:
		case len(arguments) == len(names):
			t.bind(v, arguments[i])
		case t.handlers[function] && i > 0: // Each attempt decodes its own input.
			t.declare(v)
			t.assigned[v] = true
		default:
			t.bind(v, nil)
		}
	}
}

func (t *tracer) bindReceiver(v *types.Var, method *ast.SelectorExpr) {
	var target place
	if method != nil {
		t.operands(method)
		target = t.placeOf(method)
	}
	if v == nil {
		return
	}
	if t.bind(v, nil); target.variable != nil && isReference(v.Type()) {
		t.aliases[v] = target
	} else if target.variable != nil {
		t.read(method, false)
	}
}

func partsOf(function ast.Node) (receiver *ast.FieldList, signature *ast.FuncType, body *ast.BlockStmt) {
	if literal, ok := function.(*ast.FuncLit); ok {
		return nil, literal.Type, literal.Body
	}
	declaration := function.(*ast.FuncDecl)
	return declaration.Recv, declaration.Type, declaration.Body
}

// namesOf has nil for a field without a name.
func namesOf(fields *ast.FieldList) (names []ast.Expr) {
	if fields == nil {
		return nil
	}
	for _, field := range fields.List {
		if field.Names == nil {
			names = append(names, nil)
		}
		for _, name := range field.Names {
			names = append(names, name)
		}
	}
	return names
}
