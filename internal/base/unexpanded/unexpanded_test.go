package unexpanded

import (
	"os"
	"testing"
)

func TestRefusesOnlyNewDirectoriesThatAShellWouldExpand(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("~/old", 0o700); err != nil {
		t.Fatal(err)
	}
	for dir, refused := range map[string]bool{
		"~/new": true, "~ada/data": true, "$HOME/data": true, "${HOME}": true,
		"~/old": false, "./~/new": false, "data~": false, "/srv/~/data": false,
	} {
		if err := CheckDir(dir); (err != nil) != refused {
			t.Errorf("%s: %v, want a refusal: %t", dir, err, refused)
		}
	}
}
