// Prints the exported identifiers of packages, with their methods and fields. Each line of the input has a package's
// import path, a space, and the file with the compiler's export data.
package main

import (
	"bufio"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"strings"
)

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		path, file, _ := strings.Cut(lines.Text(), " ")
		if strings.Contains(path+"/", "/internal/") {
			continue
		}
		open := func(string) (io.ReadCloser, error) { return os.Open(file) }
		pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
		if err != nil {
			log.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			if !token.IsExported(name) {
				continue
			}
			fmt.Println(path, name)
			if declared, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok {
				for _, member := range members(declared.Type(), map[types.Type]bool{}) {
					if token.IsExported(member) {
						fmt.Println(path, name+"."+member)
					}
				}
			}
		}
	}
}

// members returns the names of a type's methods and fields, including promoted ones. A name can occur repeatedly.
func members(t types.Type, visited map[types.Type]bool) (names []string) {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if visited[t] {
		return nil
	}
	visited[t] = true
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			names = append(names, method.Obj().Name())
		}
	}
	if structure, ok := t.Underlying().(*types.Struct); ok {
		for field := range structure.Fields() {
			names = append(names, field.Name())
			if field.Embedded() {
				names = append(names, members(field.Type(), visited)...)
			}
		}
	}
	return names
}
