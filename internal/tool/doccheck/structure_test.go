package doccheck

import (
	"regexp"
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

func TestOnlyChangelogHeadingsNameReleaseCommits(t *testing.T) {
	t.Parallel()
	pages := readFiles(t, repository, ".md")
	releases := releaseHeading.FindAllStringSubmatch(pages["CHANGELOG.md"], -1)
	if len(releases) == 0 {
		t.Fatal("the changelog has no heading with a version and a commit")
	}
	for name, text := range pages {
		text = releaseHeading.ReplaceAllString(text, "")
		text = measuredAt.ReplaceAllString(text, "")
		for _, release := range releases {
			if strings.Contains(text, release[2]) {
				t.Errorf("%s names commit %s; call it %s", name, release[2], release[1])
			}
		}
	}
}
