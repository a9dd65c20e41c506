package health

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Many rules apply only in rare states, so this test reads their source.
func TestEveryRuleSetsAKindAndTypedAdvice(t *testing.T) {
	t.Parallel()
	paths, _ := filepath.Glob("*.go")
	files := token.NewFileSet()
	rules := 0
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			fields := fieldsOfLiteral(n)
			isProblem := fields["What"] || fields["State"] && !fields["Pool"]
			if !isProblem {
				continue
			}
			rules++
			if !fields["Kind"] || fields["Do"] {
				t.Errorf("%v: a problem must set Kind, and Advice instead of Do", files.Position(n.Pos()))
			}
		}
	}
	if rules == 0 {
		t.Error("found no rules")
	}
}

// fieldsOfLiteral returns the fields that n sets, if it is a struct literal.
func fieldsOfLiteral(n ast.Node) map[string]bool {
	literal, ok := n.(*ast.CompositeLit)
	if !ok {
		return nil
	}
	fields := map[string]bool{}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			if name, ok := pair.Key.(*ast.Ident); ok {
				fields[name.Name] = true
			}
		}
	}
	return fields
}

func TestSameViewGivesEqualProblems(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.kill(0, 2, 3)
	first := v.Problems()
	if second := v.Problems(); len(first) == 0 || !slices.Equal(first, second) {
		t.Errorf("got %+v, and then %+v", first, second)
	}
}

func TestProblemOfACallerKeepsItsSentences(t *testing.T) {
	t.Parallel()
	got := SpaceFirst([]Problem{{State: Down, Do: "Call us."}}, map[string]Stats{"s2": {Unwritable: true}})
	if want := "Call us. Give the store of s2 more space first: it cannot save a topology change."; got[0].Do != want {
		t.Errorf("got %q, want %q", got[0].Do, want)
	}
}

func TestSpaceComesFirstUnlessItIsAlreadyAdvised(t *testing.T) {
	t.Parallel()
	const first = " Give the store of s2 more space first: it cannot save a topology change."
	stats := map[string]Stats{"s2": {Unwritable: true}}
	for want, advised := range map[string]remedy.Remedy{
		"Start s1." + first:                remedy.Start("s1"),
		"Give the store of s2 more space.": remedy.MoreSpace("s2"),
	} {
		problems := render([]Problem{{State: Down, Node: "s2", Advice: remedy.Advise("%v.", advised)}}, stats)
		if got := SpaceFirst(problems, stats)[0].Do; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
