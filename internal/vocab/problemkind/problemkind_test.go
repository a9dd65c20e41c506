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

// listed returns the code spans in one column of the tables that follow a heading of a page, up to the next heading of its level.
func listed(t *testing.T, page, heading string, column int) []string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var kinds []string
	for _, row := range regexp.MustCompile(`(?m)^\|.*`).FindAllString(section, -1) {
		cell := strings.Split(row, "|")[column]
		for _, span := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(cell, -1) {
			kinds = append(kinds, span[1])
		}
	}
	return kinds
}

func TestManualListsEachKindOnce(t *testing.T) {
	t.Parallel()
	got := slices.Concat(
		listed(t, "reference/errors.md", "Problems of `status`", 1),
		listed(t, "operate/troubleshoot.md", "Status is DEGRADED or DOWN", 2),
	)
	slices.Sort(got)
	if want := declared(t); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the manual lists\n%v, want\n%v", got, want)
	}
}
