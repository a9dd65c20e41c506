package doccheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEveryPageIsWithinTwoLinksOfReadme(t *testing.T) {
	t.Parallel()
	pages := readFiles(t, repository, ".md")
	reached := map[string]bool{}
	for _, first := range linksOf("README.md", pages["README.md"]) {
		reached[first.file] = true
		for _, second := range linksOf(first.file, pages[first.file]) {
			reached[second.file] = true
		}
	}
	for name := range pages {
		if strings.HasPrefix(name, "docs/") && !reached[name] {
			t.Errorf("%s is in no index; add it to docs/README.md or docs/design/README.md", name)
		}
	}
}

var releaseHeading = regexp.MustCompile(`(?m)^## (\d+\.\d+\.\d+) \(.*, commit (\w{7})\w*\)$`)

var releaseRow = regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \| (\w{7})\w* \|`)

// A release's commit is in its heading in the changelog, or else in the table of older releases.
func TestEachReleaseCommitIsNamedOnce(t *testing.T) {
	t.Parallel()
	pages := readFiles(t, repository, ".md")
	releases := releaseHeading.FindAllStringSubmatch(pages["CHANGELOG.md"], -1)
	older := releaseRow.FindAllStringSubmatch(pages["docs/reference/older-releases.md"], -1)
	if len(releases) == 0 || len(older) == 0 {
		t.Fatalf("the changelog has %d releases with a commit, and the table of older ones %d", len(releases), len(older))
	}
	for _, release := range slices.Concat(releases, older) {
		var namedIn []string
		for name, text := range pages {
			for range strings.Count(measuredAt.ReplaceAllString(text, ""), release[2]) {
				namedIn = append(namedIn, name)
			}
		}
		if len(namedIn) != 1 {
			t.Errorf("commit %s is named in %q; name it once, and elsewhere call it %s", release[2], namedIn, release[1])
		}
	}
}
