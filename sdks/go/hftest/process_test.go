package hftest

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFindExecutable(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	module := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(module, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(situation, want string) {
		t.Helper()
		if got, err := findExecutable(); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q and error %v, want %q", situation, got, err, want)
		}
	}
	write("go.mod", "module shop\n")
	write("orders/orders.go", "package orders\n")
	t.Chdir(filepath.Join(module, "orders"))
	t.Setenv("PATH", module)
	t.Setenv("HOLDFAST_BIN", "")
	expect("not installed", "")

	write(".holdfast/executable", self+"\n")
	expect("recorded by init", self)

	t.Setenv("HOLDFAST_BIN", filepath.Join(module, "missing"))
	expect("a wrong variable does not fall back", "")
}
