package task

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

const taskTests = "tasks_test.go"

// Each task of the product needs a test that makes it fail, in a file with the name taskTests. The tests of a task with
// its own health rule are those of that rule.
func TestEachTaskHasAFailureTest(t *testing.T) {
	t.Parallel()
	specs, tests := readModule(t)
	if len(specs) == 0 {
		t.Fatal("no task was found")
	}
	literalName := regexp.MustCompile(`\bName:\s+("[^"]+")\s*[,}]`)
	for _, spec := range specs {
		switch name := literalName.FindSubmatch(spec); {
		case name == nil:
			t.Errorf("the name is no string literal in %s", spec)
		case !bytes.Contains(spec, []byte("task.HasOwnRule")) && !bytes.Contains(tests, name[1]):
			t.Errorf("no tasks_test.go makes %s fail; most are rows in node/nodetest/tasks_test.go", name[1])
		}
	}
}

// readModule returns the source of each Spec in the product, and the text of all files with the name taskTests.
func readModule(t *testing.T) (specs [][]byte, tests []byte) {
	spec := regexp.MustCompile(`(?:task\.|New\(ctx, nil, )Spec\{[^}]*\}`)
	root := os.DirFS("../../..")
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if (name == "bin" || name == ".git") && entry.IsDir() {
			return fs.SkipDir
		}
		if err != nil || path.Ext(name) != ".go" {
			return err
		}
		text, err := fs.ReadFile(root, name)
		switch {
		case path.Base(name) == taskTests:
			tests = append(tests, text...)
		case !strings.HasSuffix(name, "_test.go"):
			specs = append(specs, spec.FindAll(text, -1)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return specs, tests
}
