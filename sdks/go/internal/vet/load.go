// Package vet finds nondeterministic code in handlers by its types.
package vet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
)

// sdkPath is the path of this module, which depends on where it is published.
var sdkPath = strings.TrimSuffix(reflect.TypeFor[Finding]().PkgPath(), "/internal/vet")

// ErrNoHandlers prevents a mistaken pattern from passing the check.
var ErrNoHandlers = errors.New("no matching package depends on holdfast. Pass the import paths of the packages that contain the handlers")

// A Finding is one nondeterministic construct.
type Finding struct {
	Position  token.Position
	Code      string
	Message   string
	IsWarning bool // the code may be correct
}

type listedPackage struct {
	ImportPath, Dir, Export string
	CompiledGoFiles, Deps   []string
	DepOnly                 bool
}

// Check examines the packages that match the patterns of the go command.
func Check(ctx context.Context, patterns ...string) ([]Finding, error) {
	args := []string{"list", "-export", "-compiled", "-deps", "-json=ImportPath,Dir,Export,CompiledGoFiles,Deps,DepOnly", "--"}
	command := exec.CommandContext(ctx, "go", append(args, patterns...)...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &stderr)
	}
	exports := map[string]string{}
	var targets []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		exports[p.ImportPath] = p.Export
		if !p.DepOnly && slices.Contains(p.Deps, sdkPath) {
			targets = append(targets, p)
		}
	}
	if len(targets) == 0 {
		return nil, ErrNoHandlers
	}

	fset := token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	sdk, err := config.Importer.Import(sdkPath)
	if err != nil {
		return nil, err
	}
	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{}, Instances: map[*ast.Ident]types.Instance{},
	}
	var all []*ast.File
	for _, p := range targets {
		files, err := p.parse(fset)
		if err != nil {
			return nil, err
		}
		if _, err := config.Check(p.ImportPath, fset, files, info); err != nil {
			return nil, err
		}
		all = append(all, files...)
	}
	return checkFiles(fset, info, sdk, all), nil
}

func (p listedPackage) parse(fset *token.FileSet) (files []*ast.File, err error) {
	// "go test" tracks what a test reads, so this makes a new file invalidate a cached result.
	if _, err := os.ReadDir(p.Dir); err != nil {
		return nil, err
	}
	for _, name := range p.CompiledGoFiles {
		if !filepath.IsAbs(name) {
			name = filepath.Join(p.Dir, name)
		}
		file, err := parser.ParseFile(fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
