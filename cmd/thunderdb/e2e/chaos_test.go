package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// chaosDemo is demo --chaos, with all nodes up.
type chaosDemo struct {
	t            *testing.T
	cmd          *exec.Cmd
	stdin        io.Writer
	lines        *bufio.Scanner // of what it prints
	page, second string         // addresses: of the console, and of n2
}

func startChaosDemo(t *testing.T) *chaosDemo {
	t.Helper()
	d := &chaosDemo{t: t, cmd: exec.Command(binary, "demo", "--chaos", "--http", newNodes(t, 1)[0].ip+":0")}
	stdin, err := d.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := d.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.cmd.Process.Kill() }) // its nodes end with it
	d.stdin, d.lines = stdin, bufio.NewScanner(stdout)
	for d.page == "" && d.lines.Scan() {
		if _, at, ok := strings.Cut(d.lines.Text(), "n2 is up at "); ok {
			d.second = at
		}
		_, d.page, _ = strings.Cut(d.lines.Text(), "In a browser: ")
	}
	return d
}

// chaosSeen is what GET /v1/chaos tells.
type chaosSeen struct {
	Acknowledged, Lost int64
	Bank               struct{ Transfers, Audits, Wrong int64 }
	Nodes              []struct{ Name, State, Damage string }
}

func (d *chaosDemo) see() (seen chaosSeen, err error) {
	return seen, json.Unmarshal([]byte(send(http.MethodGet, d.page+"/v1/chaos", "").body), &seen)
}

// awaitWrites waits until n2 is in a state, and writes are acknowledged then.
func (d *chaosDemo) awaitWrites(state string) {
	d.t.Helper()
	from, transfers := int64(-1), int64(0)
	await(d.t, time.Minute, func() error {
		seen, err := d.see()
		if err != nil {
			return err
		}
		if n := seen.Nodes[1]; n.State != state {
			return fmt.Errorf("%s is %s, want %s", n.Name, n.State, state)
		}
		if from < 0 {
			from, transfers = seen.Acknowledged, seen.Bank.Transfers
		}
		if seen.Bank.Transfers == transfers || seen.Bank.Audits == 0 {
			return fmt.Errorf("the bank makes no progress: %+v", seen.Bank)
		}
		if seen.Acknowledged < from+100 {
			return fmt.Errorf("%d writes are acknowledged, want %d", seen.Acknowledged, from+100)
		}
		return nil
	})
}

// quit ends it, and checks how it does.
func (d *chaosDemo) quit(code int, want string) {
	d.t.Helper()
	if _, err := fmt.Fprintln(d.stdin, "quit"); err != nil {
		d.t.Fatal(err)
	}
	var said strings.Builder
	for d.lines.Scan() {
		fmt.Fprintln(&said, d.lines.Text())
	}
	if err := d.cmd.Wait(); d.cmd.ProcessState.ExitCode() != code || !strings.Contains(said.String(), want) {
		d.t.Errorf("%v; want exit code %d and %q:\n%s", err, code, want, said.String())
	}
}

// By the page's routes, a node is killed and cut off while clients write, and comes back. All that was
// acknowledged is there in the end.
func TestDemoChaos(t *testing.T) {
	t.Parallel()
	d := startChaosDemo(t)
	do := func(act string, want int) {
		t.Helper()
		if r := send(http.MethodPost, d.page+"/v1/chaos/n2/"+act, ""); r.status != want {
			t.Errorf("%s: %d %s, want %d", act, r.status, r.body, want)
		}
	}
	d.awaitWrites("up")
	if r := send(http.MethodGet, d.page, "", "Accept", "text/html"); !strings.Contains(r.body, "<title>") || r.header.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("the console: %+v", r)
	}
	if r := send(http.MethodPut, d.page+"/v1/kv/a//b", "v"); r.status != http.StatusCreated {
		t.Errorf("through the page's address: %d %s", r.status, r.body)
	}
	do("kill", http.StatusNoContent)
	do("kill", http.StatusConflict)
	d.awaitWrites("killed")
	do("heal", http.StatusNoContent)
	d.awaitWrites("up")
	do("cut", http.StatusNoContent)
	d.awaitWrites("cut")
	if r := send(http.MethodPut, d.second+"/v1/kv/k", "v"); r.status != http.StatusServiceUnavailable {
		t.Errorf("a node that is cut off answers %d %s", r.status, r.body)
	}
	if r := send(http.MethodPost, d.page+"/v1/chaos/n1/kill", "", "Origin", "http://example.org"); r.status != http.StatusForbidden {
		t.Errorf("another page kills a node: %d %s", r.status, r.body)
	}
	d.quit(0, "Lost: 0 of ")
}

// The node repairs whichever file is hit, and no second store is damaged before that.
func TestDemoChaosDamagesOneStoreAtATime(t *testing.T) {
	t.Parallel()
	d := startChaosDemo(t)
	d.awaitWrites("up")
	await(t, time.Minute, func() error { // The cluster may still be rebalancing.
		if r := send(http.MethodPost, d.page+"/v1/chaos/n2/damage", ""); r.status != http.StatusNoContent {
			return fmt.Errorf("damage: %d %s", r.status, r.body)
		}
		return nil
	})
	r := send(http.MethodPost, d.page+"/v1/chaos/n3/damage", "")
	if r.status != http.StatusConflict || !strings.Contains(r.body, "n2 has yet to find and repair") {
		t.Errorf("second damage: %d %s", r.status, r.body)
	}
	await(t, 3*time.Minute, func() error {
		seen, err := d.see()
		if err == nil && seen.Nodes[1].Damage != "" {
			err = fmt.Errorf("n2 is not repaired: %s", seen.Nodes[1].Damage)
		}
		return err
	})
	d.quit(0, "Lost: 0 of ")
}

// Who deletes some of its keys sees that they are missed.
func TestDemoChaosMissesKeys(t *testing.T) {
	t.Parallel()
	d := startChaosDemo(t)
	d.awaitWrites("up")
	page := send(http.MethodGet, d.page+"/v1/keys?prefix=demo/", "")
	deleted := 0
	for _, found := range regexp.MustCompile(`"key":"(demo/[^"]+)"`).FindAllStringSubmatch(page.body, -1) {
		if r := send(http.MethodDelete, d.page+"/v1/kv/"+found[1], ""); r.status == http.StatusNoContent {
			deleted++
		}
	}
	await(t, time.Minute, func() error {
		seen, err := d.see()
		if err == nil && seen.Lost == 0 {
			err = fmt.Errorf("none of %d deleted keys is missed", deleted)
		}
		return err
	})
	d.quit(7, " is missing")
}

func TestDemoChaosDetectsAWrongTotal(t *testing.T) {
	t.Parallel()
	d := startChaosDemo(t)
	d.awaitWrites("up")
	if r := send(http.MethodPatch, d.page+"/v1/kv/demo/bank/0", `{"add":5}`); r.status != http.StatusOK {
		t.Fatalf("add: %d %s", r.status, r.body)
	}
	d.quit(7, "Bank: total 1,005 of 1,000")
}

// The cluster of docs/reference/chaos.md starts, is hurt, and loses nothing, by the commands that stand there.
func TestTheChaosPage(t *testing.T) {
	t.Parallel()
	need(t, "bash")
	pages := read(t, "../../../docs/start/tutorial.md") + read(t, "../../../docs/reference/chaos.md") // The tutorial has node.sh.
	text := strings.ReplaceAll(pages, "127.0.0.1", newNodes(t, 1)[0].ip)
	block := func(language string) string {
		_, block, _ := strings.Cut(text, "```"+language+"\n")
		block, _, _ = strings.Cut(block, "```")
		return block
	}
	dir, err := os.MkdirTemp("", "chaos-page-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		end := exec.Command("bash", "-c", "kill -9 $(cat n?.pid)")
		end.Dir = dir
		_ = end.Run() // they have ended, if all went well
		await(t, time.Minute, func() error { return os.RemoveAll(dir) })
	})
	if err := os.WriteFile(filepath.Join(dir, "node.sh"), []byte(block("sh")), 0o600); err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("bash", "-ec", block("bash"))
	shell.Dir = dir
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		"THUNDERDB_DURATION=12s", "THUNDERDB_HURT_FOR=1s")
	out, err := shell.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Lost: 0 of ") || !strings.Contains(string(out), " is restored") {
		t.Errorf("%v\n%s", err, out)
	}
}
