package problemkind

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// declared returns the values of this package's constants, sorted.
func declared(t *testing.T) []string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "problemkind.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var kinds []string
	for n := range ast.Preorder(file) {
		if literal, ok := n.(*ast.BasicLit); ok {
			kinds = append(kinds, strings.Trim(literal.Value, `"`))
		}
	}
	slices.Sort(kinds)
	return kinds
}

func TestReferenceListsEachKindOnce(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(page), "## Problems of `status`")
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllStringSubmatch(tables, -1) {
		if slices.Contains(listed, row[1]) {
			t.Errorf("%s is listed twice", row[1])
		}
		listed = append(listed, row[1])
	}
	slices.Sort(listed)
	if want := declared(t); len(want) == 0 || !slices.Equal(listed, want) {
		t.Errorf("the reference lists\n%v, want\n%v", listed, want)
	}
}
