package doccheck

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestHostedJobsRunEveryStageOfTheCheck(t *testing.T) {
	t.Parallel()
	hosted := matchedWords(t, "../../../.github/workflows/release.yml", `(?m)^ +targets:\n((?: +- .*\n)+)`)
	for _, stage := range matchedWords(t, "../../../.ci/tests.mk", `(?m)^check-all: export CHECK_(?:UN)?TIMED = (.*)`) {
		target := strings.TrimSuffix(stage, "-build") // race depends on race-build.
		if !slices.Contains(hosted, target) {
			t.Errorf("no hosted job runs make %s", target)
		}
	}
}

// matchedWords returns the words in the first group of each match in a file, of which there must be some.
func matchedWords(t *testing.T, path, pattern string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		words = append(words, strings.Fields(string(match[1]))...)
	}
	if len(words) == 0 {
		t.Fatalf("nothing in %s matches %s", path, pattern)
	}
	return words
}
