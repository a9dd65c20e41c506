package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestReadmeJoinFormsACluster(t *testing.T) {
	t.Parallel()
	ip := newNodes(t, 1)[0].ip
	page := strings.ReplaceAll(read(t, "../../../README.md"), "127.0.0.1", ip)
	var nodes []*node
	for line := range strings.Lines(strings.Join(shellBlocks(page), "")) {
		if args, found := strings.CutPrefix(line, "thunderdb "); found && strings.HasPrefix(args, "serve ") {
			n := newNode(t, fmt.Sprint("n", len(nodes)+1), ip)
			n.args = strings.Fields(strings.TrimSuffix(args, "&\n"))
			n.start()
			nodes = append(nodes, n)
		}
	}
	if len(nodes) != 3 {
		t.Fatalf("the README starts %d nodes, want 3", len(nodes))
	}
	awaitMembers(t, nodes[:1], len(nodes))
	if out, errs, code := nodes[0].try("status", "--wait", "--timeout", "2m"); code != 0 || !strings.HasPrefix(out, "OK") {
		t.Errorf("status exited with %d:\n%s%s", code, out, errs)
	}
}

// The curl command must work in the shell that has just exported THUNDERDB_TOKEN=@FILE.
func TestSecurityPageSetsUpTLS(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl")
	n, dir := newNodes(t, 1)[0], t.TempDir()
	page := strings.ReplaceAll(read(t, "../../../docs/security.md"), "10.0.0.", strings.TrimSuffix(n.ip, "1"))
	_, section, _ := strings.Cut(page, "\n## TLS\n")
	blocks := shellBlocks(section)
	if len(blocks) != 3 {
		t.Fatalf("the TLS section has %d shell blocks, want 3", len(blocks))
	}
	create, exports, curl := blocks[0], blocks[1], blocks[2]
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
