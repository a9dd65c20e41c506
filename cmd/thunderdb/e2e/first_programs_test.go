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

// The cluster starts as docs/operate/deploy.md says. The programs of docs/use/connect.md work on it, also
// when the first node in their lists is dead.
func TestFirstPrograms(t *testing.T) {
	t.Parallel()
	need(t, "bash", "node", "/usr/bin/python3")
	for _, library := range []string{"/usr/lib/python3/dist-packages/redis", "/usr/share/nodejs/redis"} {
		if _, err := os.Stat(library); err != nil {
			lack(t, "%s is not installed", library)
		}
	}
	nodes, dir := newNodes(t, 3), t.TempDir()
	token := deployAsDocumented(t, nodes, dir)

	page := readForNodes(t, "../../../docs/use/connect.md", nodes)
	for language, file := range map[string]string{"go": "hello.go", "python": "hello.py", "js": "hello.js"} {
		_, code, _ := strings.Cut(page, "```"+language+"\n")
		code, _, _ = strings.Cut(code, "```")
		write(t, filepath.Join(dir, file), code)
	}
	output(t, nil, "go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "hello"), filepath.Join(dir, "hello.go"))
	programs := map[string]string{"Go": "./hello", "Python": "/usr/bin/python3 hello.py", "Node.js": "node hello.js"}
	runAll := func() {
		for name, line := range programs {
			// The programs' timeouts are too short for a slow machine, and a failover takes a moment.
			awaitEvery(t, statusInterval, 2*time.Minute, func() error {
				out, err := runScript(t, dir, line, "THUNDERDB_TOKEN="+token, "NODE_PATH=/usr/share/nodejs")
				if err == nil && out != "hello from "+name {
					return fmt.Errorf("%s printed %q", line, out)
				}
				return err
			})
		}
	}
	runAll()
	nodes[0].kill()
	runAll()
}

// deployAsDocumented starts three nodes by the commands of docs/operate/deploy.md, and returns the
// application's token.
func deployAsDocumented(t *testing.T, nodes []*node, dir string) string {
	t.Helper()
	blocks := shellBlocks(readForNodes(t, "../../../docs/operate/deploy.md", nodes))
	if len(blocks) != 4 {
		t.Fatalf("the page has %d shell blocks, want 4", len(blocks))
	}
	create, exports, serve, status := blocks[0], blocks[1], blocks[2], blocks[3]
	token, err := runScript(t, dir, create)
	if err != nil {
		t.Fatal(err)
	}
	own, seeds, _ := strings.Cut(serve, "--join")
	for _, n := range nodes {
		mine := strings.NewReplacer("thunderdb serve", `exec "$1" serve`, "n1", n.name, nodes[0].ip, n.ip, "/var/lib/thunderdb", n.name)
		n.inside = []string{"bash", "-ec", exports + `cd "$0"; ` + mine.Replace(own) + "--join" + seeds, dir}
		n.start()
	}
	if _, err := runScript(t, dir, exports+status, "THUNDERDB_TIMEOUT=3m"); err != nil {
		t.Fatal(err)
	}
	return token[strings.LastIndex(token, "\n")+1:] // the last line of the output
}

// readForNodes returns a page with the nodes' addresses in place of its examples.
func readForNodes(t *testing.T, page string, nodes []*node) string {
	t.Helper()
	return strings.ReplaceAll(read(t, page), "10.0.0.", strings.TrimSuffix(nodes[0].ip, "1"))
}

// runScript runs a script in dir, with thunderdb on its PATH, and returns its standard output.
func runScript(t *testing.T, dir, script string, env ...string) (string, error) {
	shell := exec.CommandContext(t.Context(), "bash", "-ec", script)
	shell.Dir = dir
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	shell.Env = append(shell.Env, env...)
	var stderr strings.Builder
	shell.Stderr = &stderr
	out, err := shell.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
