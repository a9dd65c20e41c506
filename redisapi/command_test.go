package redisapi

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestReferenceListsExactlyTheImplementedCommands(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../docs/reference/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	_, listed, _ := strings.Cut(string(text), "## Commands\n")
	listed, _, _ = strings.Cut(listed, "\n\n`OBJECT")
	var documented, there []string
	for _, name := range regexp.MustCompile("`([A-Z_ -]+)`").FindAllStringSubmatch(listed, -1) {
		documented = append(documented, strings.ReplaceAll(strings.ToLower(name[1]), " ", "|"))
	}
	for _, r := range newTable().rows {
		there = append(there, r.Name)
		if r.Summary == "" {
			t.Errorf("%s has no summary", r.Name)
		}
	}
	slices.Sort(documented)
	slices.Sort(there)
	if !slices.Equal(documented, there) {
		t.Errorf("docs/reference/redis.md lists\n%q, want the implemented commands\n%q", documented, there)
	}
}
