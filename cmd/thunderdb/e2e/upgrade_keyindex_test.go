package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Only one of the releases maintains the key index. Every run ends in a crash, and this build is asked during and after its rebuild.
func TestListingsStayExactThroughUpgradesAndRollbacks(t *testing.T) {
	t.Parallel()
	const folders = 8
	random := rand.New(rand.NewPCG(1, 2))
	o := stoppedOnlyCopy(t, receiptsRelease.program(t))
	exists := map[string]bool{}
	restartAndCheck := func() {
		o.start()
		defer o.kill()
		awaitReady(t, o.node)
		for range 60 {
			key := fmt.Sprintf("folder%d-%d", random.IntN(folders), random.IntN(40))
			if exists[key] {
				expect(t, 204, http.MethodDelete, o.key(key), "")
				delete(exists, key)
			} else {
				expect(t, 201, http.MethodPut, o.key(key), "value")
				exists[key] = true
			}
		}
		for folder := range folders {
			prefix := fmt.Sprint("folder", folder)
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(exists)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
			got := strings.Fields(o.succeed("keys", prefix))
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%s lists %q, want %q", o.program, got, want)
			}
		}
	}
	for _, r := range []*release{receiptsRelease, keyIndexRelease, receiptsRelease} {
		o.program = r.program(t)
		restartAndCheck()
		o.program = binary
		restartAndCheck()
		checkStoredSummaries(t, o.dir, len(exists)) // This completes the rebuild.
		restartAndCheck()
	}
}
