package doccheck

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	citation = regexp.MustCompile(`\bdocs/[\w/-]+(\.(md|png|svg))?(#[\w-]+)?`)
	webURL   = regexp.MustCompile(`https?://\S+`)
)

// Messages, help, alerts, scripts and comments all name pages, so this reads files of every kind.
func TestPagesCitedAnywhereExist(t *testing.T) {
	t.Parallel()
	for _, broken := range brokenCitations(t, repository) {
		t.Errorf("%s does not exist", broken)
	}
}

func TestFindsBrokenCitations(t *testing.T) {
	t.Parallel()
	const dir = "docs" // The paths below must not look like citations in this file.
	got := brokenCitations(t, fstest.MapFS{
		dir + "/use/a.md":  {Data: []byte("# A\n## Part\n")},
		"good.go":          {Data: []byte("See " + dir + "/use/a.md#part. And " + dir + "/use, https://example.com/" + dir + "/b.md")},
		".ci/release":      {Data: []byte(dir + "/a.md")},
		"Makefile":         {Data: []byte(dir + "/use/a.md#gone")},
		"x/testdata/a.txt": {Data: []byte(dir + "/a.png")},
	})
	want := []string{".ci/release: " + dir + "/a.md", "Makefile: " + dir + "/use/a.md#gone", "x/testdata/a.txt: " + dir + "/a.png"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func brokenCitations(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && !holdsSource(entry.Name()) {
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		data, err := fs.ReadFile(tree, name)
		for _, target := range citations(string(data)) {
			file, anchor, _ := strings.Cut(target, "#")
			if !exists(tree, strings.TrimSuffix(file, "/"), anchor) {
				broken = append(broken, name+": "+target)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return broken
}

// holdsSource is false for Compose's backups, build output, dependencies, and the hidden directories of git and editors.
func holdsSource(dir string) bool {
	if strings.HasPrefix(dir, ".") {
		return slices.Contains([]string{".", ".ci", ".github"}, dir)
	}
	return !slices.Contains([]string{"backups", "bin", "dist", "node_modules", "vendor"}, dir)
}

// citations returns the paths into the manual that a text file names.
func citations(text string) []string {
	binary := strings.Contains(text, "\x00")
	if binary || !strings.Contains(text, "docs/") {
		return nil
	}
	return citation.FindAllString(webURL.ReplaceAllString(text, ""), -1)
}
