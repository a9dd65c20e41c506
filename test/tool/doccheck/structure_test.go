package doccheck

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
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

func TestUpgradeGuideStatesTheSupportedFeatureLevel(t *testing.T) {
	t.Parallel()
	want := fmt.Sprintf("This version has feature level %d,", feature.Supported)
	if !strings.Contains(readFile(t, "docs/operate/upgrade.md"), want) {
		t.Errorf("docs/operate/upgrade.md does not say %q", want)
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
