package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// ccache sends the user name and the password of its URL by Basic authentication, without waiting for a challenge.
func TestCcacheSharesResultsWithTheTokenAsItsPassword(t *testing.T) {
	t.Parallel()
	need(t, "ccache", "gcc")
	const token = "the-token-of-the-build-cache"
	n := newNodes(t, 1)[0]
	n.args = append(n.args, "--token", token)
	n.opts.Token = token
	n.start()
	awaitReady(t, n)

	dir := t.TempDir()
	write(t, filepath.Join(dir, "one.c"), "int one(void) { return 1; }\n")
	// compile uses an empty local cache, and returns ccache's counters.
	compile := func(password string) string {
		t.Helper()
		shell := exec.Command("sh", "-c", "ccache gcc -c one.c && ccache --print-stats")
		shell.Dir = dir
		storage := "http://default:" + password + "@" + n.ip + ":8080/v1/kv/ccache|connect-timeout=30000|operation-timeout=30000"
		shell.Env = []string{"PATH=" + os.Getenv("PATH"), "CCACHE_DIR=" + t.TempDir(), "CCACHE_REMOTE_STORAGE=" + storage}
		out, err := shell.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	const miss, hit = "\ncache_miss\t1\n", "\nremote_storage_hit\t1\n"
	for _, c := range []struct{ name, password, want string }{
		{"the first build", token, miss},
		{"a build with a wrong password", "wrong", miss},
		{"a build on another machine", token, hit},
	} {
		if counters := compile(c.password); !strings.Contains(counters, c.want) {
			t.Errorf("%s: want %q in\n%s", c.name, c.want, counters)
		}
	}
}
