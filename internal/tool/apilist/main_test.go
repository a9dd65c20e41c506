package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

const librarySource = `package lib

import "example.test/m/internal/hidden"

const Limit = 1

type Alias = hidden.Config

type Reader interface{ Read() }

type Outer struct {
	*inner
	private int
}

type inner struct {
	*inner
	Promoted int
}

func (*inner) Close() {}
func (*Outer) reset() {}
`

const wantNames = `lib.Alias
lib.Alias.Size
lib.Limit
lib.Outer
lib.Outer.Close
lib.Outer.Promoted
lib.Reader
lib.Reader.Read
`

func TestListsOnlyNamesThatOtherModulesCanUse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":                    {Data: []byte("module example.test/m\n")},
		"lib/lib.go":                {Data: []byte(librarySource)},
		"internal/hidden/hidden.go": {Data: []byte("package hidden\ntype Config struct{ Size int }\n")},
		"cmd/main.go":               {Data: []byte("package main\nconst Name = 1\nfunc main() {}\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(t.Context(), dir, &out); err != nil {
		t.Fatal(err)
	}
	if out.String() != wantNames {
		t.Errorf("got:\n%swant:\n%s", &out, wantNames)
	}
}
