package doccheck

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("`[^`]*`")
	link        = regexp.MustCompile(`\]\(([^):\s]+)\)`) // a colon would make it external
	heading     = regexp.MustCompile(`(?m)^#+ (.*)`)
	namedAnchor = regexp.MustCompile(`(?m)^<a name="([^"]+)"></a>$`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

func TestMarkdownLinksResolve(t *testing.T) {
	t.Parallel()
	for _, broken := range brokenLinks(t, repository) {
		t.Errorf("broken link in %s", broken)
	}
}

func TestLinksResolveInReleaseArchive(t *testing.T) {
	t.Parallel()
	const script = ".ci/manual"
	readFile(t, script) // so that a change to it invalidates the cached test result
	dir := t.TempDir()
	if out, err := exec.Command(root+"/"+script, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, broken := range brokenLinks(t, os.DirFS(dir)) {
		t.Errorf("broken link in the archive's %s; see %s", broken, script)
	}
}

func TestFindsBrokenLinks(t *testing.T) {
	t.Parallel()
	got := brokenLinks(t, fstest.MapFS{
		"a.md":     {Data: []byte("# Use `--join`, twice\n# B\n# B\n```\n# Code\n[x](code)\n```\n[x](#b-1) [x](sub) [x](#code)")},
		"sub/b.md": {Data: []byte("[`x`](../a.md#use---join-twice) [x](https://example.com) `f[T](x)` [x](a.md)")},
	})
	if want := []string{"a.md: #code", "sub/b.md: a.md"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func brokenLinks(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	for name, text := range readFiles(t, tree, ".md") {
		for _, l := range linksOf(name, text) {
			if !exists(tree, l.file, l.anchor) {
				broken = append(broken, name+": "+l.written)
			}
		}
	}
	slices.Sort(broken)
	return broken
}

type pageLink struct {
	written string
	file    string // It is relative to the root of the tree.
	anchor  string
}

// linksOf returns a page's links to other files and to its own headings.
func linksOf(name, text string) (links []pageLink) {
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
	for _, match := range link.FindAllStringSubmatch(prose, -1) {
		file, anchor, _ := strings.Cut(match[1], "#")
		if file == "" {
			file = path.Base(name)
		}
		links = append(links, pageLink{match[1], path.Join(path.Dir(name), file), anchor})
	}
	return links
}

func exists(tree fs.FS, file, anchor string) bool {
	if anchor == "" {
		_, err := fs.Stat(tree, file)
		return err == nil
	}
	text, err := fs.ReadFile(tree, file)
	return err == nil && anchors(string(text))[anchor]
}

// anchors returns the fragment names that GitHub gives to a page's headings, and those that the page declares.
func anchors(page string) map[string]bool {
	found := map[string]bool{}
	prose := codeBlock.ReplaceAllString(page, "")
	for _, match := range namedAnchor.FindAllStringSubmatch(prose, -1) {
		found[match[1]] = true
	}
	for _, match := range heading.FindAllStringSubmatch(prose, -1) {
		slug := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-")
		anchor := slug
		for i := 1; found[anchor]; i++ {
			anchor = fmt.Sprint(slug, "-", i)
		}
		found[anchor] = true
	}
	return found
}
