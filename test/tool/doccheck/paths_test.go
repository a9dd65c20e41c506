package doccheck

import (
	"path"
	"regexp"
	"testing"
)

var (
	comment = regexp.MustCompile(`(?m)(^|\s)// .*`)
	goFile  = regexp.MustCompile(`[\w/]+\.go\b`)
	// codePath matches a code span that holds only a path into the source.
	codePath = regexp.MustCompile("`((?:bench|client|cmd|httpapi|internal|kv|node|redisapi|server|service|test|txn)/[\\w/.]+)`")
)

// A comment names a file of its own package, or gives the path from the repository's root.
func TestFilesCitedInCommentsExist(t *testing.T) {
	t.Parallel()
	for name, source := range readFiles(t, repository, ".go") {
		for _, line := range comment.FindAllString(source, -1) {
			for _, file := range goFile.FindAllString(line, -1) {
				if !exists(repository, path.Join(path.Dir(name), file), "") && !exists(repository, file, "") {
					t.Errorf("%s cites %s, which does not exist", name, file)
				}
			}
		}
	}
}

func TestPathsCitedInPagesExist(t *testing.T) {
	t.Parallel()
	for name, text := range readFiles(t, repository, ".md") {
		for _, match := range codePath.FindAllStringSubmatch(text, -1) {
			if !exists(repository, match[1], "") {
				t.Errorf("%s cites %s, which does not exist", name, match[1])
			}
		}
	}
}
