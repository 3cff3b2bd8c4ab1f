package vet

import (
	"go/ast"
	"go/types"
	"strings"
)

// A program indexes the source of all examined packages.
type program struct {
	ignored      map[sourceLine]bool
	declarations map[string]*ast.FuncDecl    // by full name, because an import has its own objects
	handlers     map[ast.Node]bool           // the functions that are passed to Handle
	definitions  map[types.Object][]ast.Expr // all values that are assigned to a variable
}

type sourceLine struct {
	file string
	line int
}

func (c *checker) index(files []*ast.File) {
	c.program = program{map[sourceLine]bool{}, map[string]*ast.FuncDecl{}, map[ast.Node]bool{}, map[types.Object][]ast.Expr{}}
	var handlers []ast.Expr
	for _, file := range files {
		for _, group := range file.Comments {
			for _, comment := range group.List {
				if at := c.fset.Position(comment.Pos()); strings.Fields(comment.Text)[0] == "//holdfast:ignore" {
					c.ignored[sourceLine{at.Filename, at.Line}] = true
				}
			}
		}
		for node := range ast.Preorder(file) {
			if declaration, ok := node.(*ast.FuncDecl); ok && declaration.Body != nil {
				c.declarations[c.function(declaration.Name)] = declaration
			} else if call, ok := node.(*ast.CallExpr); ok && c.isSDK(call.Fun) && c.object(call.Fun).Name() == "Handle" {
				handlers = append(handlers, call.Args[0])
			}
			assignments(node, func(target, value ast.Expr) {
				if object := c.object(target); object != nil {
					c.definitions[object] = append(c.definitions[object], value)
				}
			})
		}
	}
	for _, handler := range handlers {
		c.handlers[handler], c.handlers[c.declarationOf(handler)] = true, true
	}
}

func (c *checker) declarationOf(e ast.Expr) *ast.FuncDecl {
	if f, ok := c.object(e).(*types.Func); ok {
		return c.declarations[f.Origin().FullName()]
	}
	return nil
}

// isSDK reports whether e is a function or method of package holdfast or hfsql.
func (c *checker) isSDK(e ast.Expr) bool {
	f, ok := c.object(e).(*types.Func)
	return ok && f.Pkg() != nil && (f.Pkg().Path() == sdkPath || f.Pkg().Path() == sdkPath+"/hfsql")
}

// returnedValue returns the result of a function that consists of one return statement, or nil.
func returnedValue(function *ast.FuncDecl) ast.Expr {
	if function != nil && len(function.Body.List) == 1 {
		if statement, ok := function.Body.List[0].(*ast.ReturnStmt); ok && len(statement.Results) == 1 {
			return statement.Results[0]
		}
	}
	return nil
}
