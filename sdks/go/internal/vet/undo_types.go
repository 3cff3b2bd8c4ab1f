package vet

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
)

// checkUndoTypes reports the undo options that would pause the invocation at this call.
func (c *checker) checkUndoTypes(call *ast.CallExpr) {
	if !c.startsOperation(call) {
		return
	}
	operation := c.object(call.Fun)
	for _, argument := range call.Args {
		for _, option := range c.undoOptions(argument, maxReferences) {
			function, taken := c.object(option.Fun), c.typeArgument(option.Fun)
			pointer := ""
			if c.function(option.Fun) == sdkPath+".Undo" {
				pointer = "*"
			}
			switch result := c.resultType(call); {
			case result == nil:
			case function.Pkg() != operation.Pkg():
				c.report(argument, "undo-type", "a transaction needs hfsql.Undo, and any other step needs hf.Undo")
			case !types.Identical(result, taken) && isConcrete(result) && isConcrete(taken):
				c.report(argument, "undo-type", fmt.Sprintf("this operation returns %s, so its undo function must take %s%[1]s instead of %[2]s%s",
					types.TypeString(result, (*types.Package).Name), pointer, types.TypeString(taken, (*types.Package).Name)))
			}
		}
	}
}

// resultType returns nil for an operation that cannot have an undo.
func (c *checker) resultType(call *ast.CallExpr) types.Type {
	switch c.object(call.Fun).Name() {
	case "Run", "Go":
		return c.typeArgument(call.Fun)
	case "Call":
		return c.info.TypeOf(call).(*types.Tuple).At(0).Type()
	case "Future":
		return pointee(c.info.TypeOf(call)).(*types.Named).TypeArgs().At(0)
	case "Do":
		return c.sdk.Scope().Lookup("Void").Type()
	}
	return nil
}

func (c *checker) typeArgument(function ast.Expr) types.Type {
	for node := range ast.Preorder(function) {
		if name, ok := node.(*ast.Ident); ok && c.info.Instances[name].TypeArgs.Len() > 0 {
			return c.info.Instances[name].TypeArgs.At(0)
		}
	}
	return nil
}

// undoOptions returns the calls of Undo and UndoCall that e stands for.
func (c *checker) undoOptions(e ast.Expr, depth int) (options []*ast.CallExpr) {
	var sources []ast.Expr
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		if values := c.definitions[c.object(e)]; len(values) == 1 && (values[0].Pos() < e.Pos() || c.object(e).Parent() == c.object(e).Pkg().Scope()) {
			sources = values
		}
	case *ast.CompositeLit:
		sources = e.Elts
	case *ast.CallExpr:
		if slices.Contains([]string{sdkPath + ".Undo", sdkPath + ".UndoCall", sdkPath + "/hfsql.Undo"}, c.function(e.Fun)) {
			return []*ast.CallExpr{e}
		}
		// A type from another package's source is not identical to its imported form.
		if declaration := c.declarationOf(e.Fun); declaration != nil && c.object(declaration.Name) == c.object(e.Fun) {
			sources = []ast.Expr{returnedValue(declaration)}
		}
	}
	for _, source := range sources {
		if depth > 0 {
			options = append(options, c.undoOptions(source, depth-1)...)
		}
	}
	return options
}

// isConcrete reports whether t is known to have no type parameter, which could make it identical to another type.
func isConcrete(t types.Type) bool {
	var parts []types.Type
	switch t := types.Unalias(t).(type) {
	case *types.TypeParam:
		return false
	case *types.Named:
		parts = slices.Collect(t.TypeArgs().Types())
	case *types.Map:
		parts = []types.Type{t.Key(), t.Elem()}
	case interface{ Elem() types.Type }:
		parts = []types.Type{t.Elem()}
	case *types.Struct:
		for field := range t.Fields() {
			parts = append(parts, field.Type())
		}
	}
	return !slices.ContainsFunc(parts, func(part types.Type) bool { return !isConcrete(part) })
}
