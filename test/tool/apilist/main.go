// Command apilist prints the exported names of the packages that its arguments name, one per line.
// The output is committed as .ci/api.txt, so that a new name shows in review. The command fails if a name exposes
// a type of any other package of the module.
package main

import (
	"context"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	if err := run(context.Background(), ".", os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "apilist:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string, packages []string, out io.Writer) error {
	libraries, err := compile(ctx, dir, packages)
	if err != nil {
		return err
	}
	var public []string
	for _, lib := range libraries {
		public = append(public, lib.path)
	}
	var lines []string
	var leaks []error
	for _, lib := range libraries {
		open := func(string) (io.ReadCloser, error) { return os.Open(lib.exportFile) }
		pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(lib.path)
		if err != nil {
			return fmt.Errorf("read package %s: %w", lib.path, err)
		}
		for name, t := range exportedNames(pkg) {
			line := strings.TrimPrefix(lib.path, lib.module+"/") + "." + name
			lines = append(lines, line)
			for _, exposed := range privateTypes(lib.module, public, t) {
				leaks = append(leaks, fmt.Errorf("%s exposes the internal type %s", line, exposed))
			}
		}
	}
	slices.Sort(lines)
	_, err = fmt.Fprintln(out, strings.Join(lines, "\n"))
	return errors.Join(append(leaks, err)...)
}

// library is a compiled package.
type library struct {
	module     string
	path       string
	exportFile string
}

// compile compiles some packages of the module in dir.
func compile(ctx context.Context, dir string, packages []string) ([]library, error) {
	args := append([]string{"list", "-export", "-f", "{{.Module.Path}} {{.ImportPath}} {{.Export}}"}, packages...)
	list := exec.CommandContext(ctx, "go", args...)
	list.Dir = dir
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var libraries []library
	for line := range strings.Lines(string(out)) {
		module, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		path, exportFile, _ := strings.Cut(rest, " ")
		libraries = append(libraries, library{module: module, path: path, exportFile: exportFile})
	}
	return libraries, nil
}
