package main

import (
	"io"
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

const wantNames = `internal/hidden.Config
internal/hidden.Config.Size
lib.Alias
lib.Alias.Size
lib.Limit
lib.Outer
lib.Outer.Close
lib.Outer.Promoted
lib.Reader
lib.Reader.Read
`

func moduleWith(t *testing.T, library string) string {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":                    {Data: []byte("module example.test/m\n")},
		"lib/lib.go":                {Data: []byte(library)},
		"internal/hidden/hidden.go": {Data: []byte("package hidden\ntype Config struct{ Size int }\n")},
		"other/other.go":            {Data: []byte("package other\nconst Name = 1\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestListsOnlyTheExportedNamesOfTheGivenPackages(t *testing.T) {
	t.Parallel()
	dir := moduleWith(t, librarySource)
	var out strings.Builder
	if err := run(t.Context(), dir, []string{"./lib", "./internal/hidden"}, &out); err != nil {
		t.Fatal(err)
	}
	if out.String() != wantNames {
		t.Errorf("got:\n%swant:\n%s", &out, wantNames)
	}
}

func TestRefusesInternalTypesInExportedSignatures(t *testing.T) {
	t.Parallel()
	dir := moduleWith(t, librarySource+`
func New(...hidden.Config) {}
type Hook func() *hidden.Config
type Options struct{ All []hidden.Config }
type Opaque struct{ config hidden.Config }
`)
	err := run(t.Context(), dir, []string{"./lib"}, io.Discard)
	if err == nil {
		t.Fatal("no name was refused")
	}
	for _, name := range []string{"Alias", "New", "Hook", "Options.All"} {
		if !strings.Contains(err.Error(), "lib."+name+" exposes the internal type internal/hidden.Config") {
			t.Errorf("%s is missing from: %v", name, err)
		}
	}
	if strings.Contains(err.Error(), "Opaque") {
		t.Errorf("an unexported field was refused: %v", err)
	}
}
