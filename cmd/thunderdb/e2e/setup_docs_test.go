package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The curl command must work in the shell that has just exported THUNDERDB_TOKEN=@FILE.
func TestSecurityPageSetsUpTLS(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl")
	n, dir := newNodes(t, 1)[0], t.TempDir()
	deploy := shellBlocks(readForNodes(t, "../../../docs/operate/deploy.md", []*node{n}))
	security := shellBlocks(readForNodes(t, "../../../docs/operate/security.md", []*node{n}))
	if len(deploy) < 2 || len(security) != 2 {
		t.Fatalf("the pages on deployment and security have %d and %d shell blocks", len(deploy), len(security))
	}
	create := deploy[0] + security[0]
	exports := deploy[1]
	curl := security[1]
	run := func(script string) ([]byte, error) {
		shell := exec.CommandContext(t.Context(), "bash", "-ec", script)
		shell.Dir = dir
		shell.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		return shell.CombinedOutput()
	}
	if out, err := run(create); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	n.inside = []string{"bash", "-ec", exports + `cd "$0"; exec "$@"`, dir}
	n.args = append(n.args, "--tls-client-auth")
	n.start()
	var out []byte
	await(t, time.Minute, func() (err error) {
		out, err = run(exports + curl)
		return err
	})
	if !strings.Contains(string(out), `"admin"`) {
		t.Errorf("curl did not authenticate with the cluster token:\n%s", out)
	}
}

// shellBlocks returns the contents of a Markdown text's sh code blocks.
func shellBlocks(text string) []string {
	blocks := strings.Split(text, "```sh\n")[1:]
	for i := range blocks {
		blocks[i], _, _ = strings.Cut(blocks[i], "```")
	}
	return blocks
}
