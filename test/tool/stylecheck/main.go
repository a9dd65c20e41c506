// Command stylecheck reports packed statements that golangci-lint cannot detect. `make lint` runs it in the root of the
// repository. It reads all Go files below the current directory, except for tests.
package main

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

func main() {
	findings, err := checkTree(os.DirFS("."))
	if err != nil {
		findings = append(findings, "stylecheck: "+err.Error())
	}
	if len(findings) > 0 {
		fmt.Fprintln(os.Stderr, strings.Join(findings, "\n"))
		os.Exit(1)
	}
}

// checkTree returns a line for each finding.
func checkTree(tree fs.FS) (findings []string, err error) {
	files := token.NewFileSet()
	err = fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", "backups", "bin", "dist", "testdata"}, entry.Name()) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, f := range check(file) {
			findings = append(findings, fmt.Sprintf("%s: %s", files.Position(f.pos), f.advice))
		}
		return nil
	})
	return findings, err
}
