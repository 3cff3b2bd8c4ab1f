package vet

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

var timeReplacements = map[string]string{
	"time.Now": "hf.Now", "time.Since": "hf.Now", "time.Until": "hf.Now", "time.Sleep": "hf.Sleep", "time.After": "hf.After",
	"time.AfterFunc": "hf.After", "time.NewTimer": "hf.After", "time.NewTicker": "hf.Sleep", "time.Tick": "hf.Sleep",
}

// randomSources cause only a warning, because correct handlers also use them, for example to label their logs.
var randomSources = regexp.MustCompile(`^(crypto/rand\.\w+|github\.com/google/uuid\.New(String|Random|UUID|V6|V7)?)$`)

var sortFunctions = []string{
	"slices.Sort", "slices.SortFunc", "slices.SortStableFunc", "slices.Sorted", "slices.SortedFunc", "slices.SortedStableFunc",
	"sort.Sort", "sort.Stable", "sort.Slice", "sort.SliceStable", "sort.Strings", "sort.Ints", "sort.Float64s",
}

// deferrableFunctions take a Context, but start no operation.
var deferrableFunctions = []string{"All", "Defer", "Rand", "Random", "Select", "SelectIndex", "UUID", "Wait", "WithValue"}

type checker struct {
	program
	fset     *token.FileSet
	info     *types.Info
	sdk      *types.Package
	closures map[types.Object]bool // variables whose function uses the Context
	unsorted map[types.Object]bool // variables that hold an iterator in map order
	findings []Finding
}

func checkFiles(fset *token.FileSet, info *types.Info, sdk *types.Package, files []*ast.File) []Finding {
	c := &checker{fset: fset, info: info, sdk: sdk, closures: map[types.Object]bool{}, unsorted: map[types.Object]bool{}}
	c.index(files)
	for _, file := range files {
		clear(c.closures)
		clear(c.unsorted)
		c.visit(file, nil)
	}
	slices.SortStableFunc(c.findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Position.Filename, b.Position.Filename), a.Position.Line-b.Position.Line)
	})
	return c.findings
}

// visit examines root. The handler is the enclosing function that has a Context, or nil in other code.
func (c *checker) visit(root, handler ast.Node) {
	ast.Inspect(root, func(node ast.Node) bool {
		switch node.(type) {
		case *ast.FuncDecl, *ast.FuncLit:
			switch {
			case node == root:
			case c.isStep(node):
				c.visit(node, nil)
				return false
			case handler == nil && c.receivesContext(node):
				c.visit(node, node)
				c.checkStepWrites(node)
				return false
			}
		}
		if handler != nil {
			c.check(node, handler)
		}
		return true
	})
}

func (c *checker) check(node, handler ast.Node) {
	switch n := node.(type) {
	case *ast.SelectStmt:
		c.report(n, "select", "select can choose another case on replay. Use hf.Select")
	case *ast.DeferStmt:
		c.checkDeferred(n.Call)
	case *ast.Ident:
		name := c.function(n)
		if replacement, ok := timeReplacements[name]; ok {
			c.report(n, "time", name+" is not recorded, so it differs on replay. Use "+replacement+", or move it into a step")
		} else if path, function, _ := strings.Cut(name, "."); (path == "math/rand" || path == "math/rand/v2") && !strings.HasPrefix(function, "New") {
			c.report(n, "random", name+" returns another value on replay. Use hf.Rand, or move it into a step")
		} else if randomSources.MatchString(name) {
			message := name + " returns another value on replay. Move it into a step, or use hf.UUID for an ID that is not secret"
			c.add(Finding{Position: c.fset.Position(n.Pos()), Code: "random", Message: message, IsWarning: true})
		}
	case *ast.RangeStmt:
		if c.inMapOrder(n.X) {
			c.checkLoop(n, n.Body, handler)
		}
	case *ast.CallExpr:
		c.checkUndoTypes(n)
		if c.function(n.Fun) == "(*sync.Map).Range" {
			c.checkLoop(n, n.Args[len(n.Args)-1], handler)
		}
	}
	assignments(node, func(target, value ast.Expr) {
		if object := c.object(target); object != nil {
			_, isFunction := object.Type().Underlying().(*types.Signature)
			c.closures[object] = c.closures[object] || isFunction && c.usesContext(value)
			c.unsorted[object] = isFunction && c.inMapOrder(value)
		}
		if c.collectsMap(value) {
			c.requireSort(target, handler)
		}
	})
}

// checkDeferred skips the arguments of the deferred call, because they are evaluated immediately.
func (c *checker) checkDeferred(deferred *ast.CallExpr) {
	found := c.startsOperation(deferred)
	if literal, ok := ast.Unparen(deferred.Fun).(*ast.FuncLit); ok {
		ast.Inspect(literal.Body, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			found = found || isCall && c.startsOperation(call)
			return !isCall || c.function(call.Fun) != sdkPath+".Defer"
		})
	}
	if found {
		c.report(deferred, "defer", "defer also records this operation before an error that is retried, which causes a journal mismatch. Use hf.Defer")
	}
}

func (c *checker) startsOperation(call *ast.CallExpr) bool {
	f, ok := c.object(call.Fun).(*types.Func)
	if !ok || !c.isSDK(call.Fun) {
		return false
	}
	if params := f.Signature().Params(); params.Len() == 0 || !isNamed(params.At(0).Type(), sdkPath, "Context") {
		return false
	}
	if receiver := f.Signature().Recv(); receiver != nil {
		// The operation of a Future has already started, but its cancellation is recorded too.
		return f.Name() == "Cancel" || !holdsContext(receiver.Type(), map[types.Type]bool{})
	}
	return !slices.Contains(deferrableFunctions, f.Name())
}

func (c *checker) checkLoop(loop, body, handler ast.Node) {
	if c.usesContext(body) {
		c.report(loop, "map-order", "this loop has another order on replay, so it can repeat some operations and skip others. Loop over sorted keys, such as slices.Sorted(maps.Keys(m))")
		return
	}
	ast.Inspect(body, func(node ast.Node) bool {
		assignments(node, func(target, value ast.Expr) {
			call, isCall := value.(*ast.CallExpr)
			object := c.object(target)
			if isCall && c.object(call.Fun) == types.Universe.Lookup("append") && object != nil && (object.Pos() < loop.Pos() || object.Pos() > loop.End()) {
				c.requireSort(target, handler)
			}
		})
		return true
	})
}

// requireSort reports the slice unless a later call in the handler sorts it.
func (c *checker) requireSort(slice ast.Expr, handler ast.Node) {
	isSlice := func(node ast.Node) bool {
		e, ok := node.(ast.Expr)
		return ok && c.object(e) == c.object(slice)
	}
	if c.object(slice) != nil && !c.contains(handler, func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		return ok && call.Pos() > slice.Pos() && slices.Contains(sortFunctions, c.function(call.Fun)) && c.contains(call.Args[0], isSlice)
	}) {
		c.report(slice, "unsorted-slice", types.ExprString(slice)+" is filled in map order, which differs on replay. Sort it with slices.Sort or slices.SortFunc")
	}
}

func (c *checker) inMapOrder(e ast.Expr) bool {
	if _, isMap := c.info.TypeOf(e).Underlying().(*types.Map); isMap || c.unsorted[c.object(e)] || c.collectsMap(e) {
		return true
	}
	if call, ok := ast.Unparen(e).(*ast.CallExpr); ok {
		return slices.Contains([]string{"maps.Keys", "maps.Values", "maps.All", "golang.org/x/exp/maps.Keys", "golang.org/x/exp/maps.Values"}, c.function(call.Fun))
	}
	return c.function(e) == "(*sync.Map).Range"
}

// collectsMap reports whether e is a call that returns a slice in map order.
func (c *checker) collectsMap(e ast.Expr) bool {
	if call, ok := ast.Unparen(e).(*ast.CallExpr); ok {
		switch c.function(call.Fun) {
		case "slices.Collect", "slices.AppendSeq":
			return c.inMapOrder(call.Args[len(call.Args)-1])
		case "golang.org/x/exp/maps.Keys", "golang.org/x/exp/maps.Values":
			return true
		}
	}
	return false
}

func (c *checker) isStep(node ast.Node) bool {
	literal, ok := node.(*ast.FuncLit)
	return ok && literal.Type.Params.NumFields() > 0 && isNamed(c.info.TypeOf(literal.Type.Params.List[0].Type), "context", "Context")
}

func (c *checker) receivesContext(function ast.Node) bool {
	var fields []*ast.Field
	switch f := function.(type) {
	case *ast.FuncLit:
		fields = f.Type.Params.List
	case *ast.FuncDecl:
		fields = f.Type.Params.List
		// A method that takes a context.Context can be a step, although its receiver holds the Context.
		if f.Recv != nil && (len(fields) == 0 || !isNamed(c.info.TypeOf(fields[0].Type), "context", "Context")) {
			fields = slices.Concat(fields, f.Recv.List)
		}
	}
	return slices.ContainsFunc(fields, func(field *ast.Field) bool { return holdsContext(c.info.TypeOf(field.Type), map[types.Type]bool{}) })
}

func (c *checker) usesContext(root ast.Node) bool {
	logged := map[ast.Expr]bool{}
	return c.contains(root, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok && len(call.Args) > 0 {
			if f, ok := c.object(call.Fun).(*types.Func); ok && f.Pkg() != nil && f.Pkg().Path() == "log/slog" {
				logged[call.Args[0]] = true // Logging is not an operation.
			}
		}
		e, ok := node.(ast.Expr)
		return ok && !logged[e] && (c.closures[c.object(e)] || holdsContext(c.info.TypeOf(e), map[types.Type]bool{}))
	})
}

// contains reports whether a node outside step functions matches.
func (c *checker) contains(root ast.Node, matches func(ast.Node) bool) (found bool) {
	ast.Inspect(root, func(node ast.Node) bool {
		found = found || node != nil && matches(node)
		return !found && !c.isStep(node)
	})
	return found
}

// object returns what an identifier or a selector refers to, and nil for other expressions.
func (c *checker) object(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return c.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return c.info.ObjectOf(e.Sel)
	case *ast.IndexExpr:
		return c.object(e.X)
	}
	return nil
}

// function returns the full name of the declared function or method that e refers to, or "".
func (c *checker) function(e ast.Expr) string {
	if f, ok := c.object(e).(*types.Func); ok {
		return f.FullName()
	}
	return ""
}

func (c *checker) report(node ast.Node, code, message string) {
	c.add(Finding{Position: c.fset.Position(node.Pos()), Code: code, Message: message})
}

// add keeps one finding for each position and code, and prefers an error to a warning.
func (c *checker) add(finding Finding) {
	switch i := slices.IndexFunc(c.findings, func(f Finding) bool { return f.Position == finding.Position && f.Code == finding.Code }); {
	case c.ignored[sourceLine{finding.Position.Filename, finding.Position.Line}]:
	case i < 0:
		c.findings = append(c.findings, finding)
	case c.findings[i].IsWarning && !finding.IsWarning:
		c.findings[i] = finding
	}
}

func assignments(node ast.Node, yield func(target, value ast.Expr)) {
	switch n := node.(type) {
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			yield(n.Lhs[i], value)
		}
	case *ast.ValueSpec:
		for i, value := range n.Values {
			yield(n.Names[i], value)
		}
	}
}

// holdsContext reports whether t is a Context or a Future, or has one in a field.
func holdsContext(t types.Type, seen map[types.Type]bool) bool {
	if t == nil || seen[t] {
		return false
	}
	seen[t] = true
	if named, ok := types.Unalias(t).(*types.Named); ok && named.Obj().Pkg() != nil && named.Obj().Pkg().Path() == sdkPath {
		return slices.Contains([]string{"Context", "Future", "Awaitable"}, named.Obj().Name())
	}
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		return holdsContext(t.Elem(), seen)
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(field *types.Var) bool { return holdsContext(field.Type(), seen) })
	case *types.Interface:
		return slices.ContainsFunc(slices.Collect(t.EmbeddedTypes()), func(embedded types.Type) bool { return holdsContext(embedded, seen) })
	}
	return false
}

func isNamed(t types.Type, path, name string) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.Obj().Pkg() != nil && named.Obj().Pkg().Path() == path && named.Obj().Name() == name
}
