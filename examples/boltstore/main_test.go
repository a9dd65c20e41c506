package main

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// asNode is the environment variable that makes the test binary run a node.
const asNode = "BOLTSTORE_TEST_NODE"

func TestMain(m *testing.M) {
	if os.Getenv(asNode) != "" {
		main()
		return
	}
	m.Run()
}

func TestKeysSurviveKillingAllNodes(t *testing.T) {
	t.Parallel()
	const keys = 100
	dir := t.TempDir()
	db, nodes := startCluster(t, dir)
	for i := range keys {
		eventually(t, func() error {
			_, err := db.Put(t.Context(), fmt.Sprint("key", i), fmt.Append(nil, i))
			return err
		})
	}
	for _, n := range nodes {
		n.kill()
	}

	db, _ = startCluster(t, dir)
	for i := range keys {
		item, err := db.Get(t.Context(), fmt.Sprint("key", i))
		if err != nil || string(item.Value) != fmt.Sprint(i) {
			t.Fatalf("key%d: got %+v, %v", i, item, err)
		}
	}
}

// startCluster runs three nodes in dir, and waits until they are one settled cluster.
func startCluster(t *testing.T, dir string) (*client.Client, []*process) {
	t.Helper()
	n1 := startNode(t, dir, "-name", "n1")
	n2 := startNode(t, dir, "-name", "n2", "-join", n1.gossip)
	n3 := startNode(t, dir, "-name", "n3", "-join", n1.gossip)
	db, err := client.New(n1.http, n2.http, n3.http)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	eventually(t, func() error {
		state, err := db.Cluster(t.Context())
		if err == nil && (!state.Settled || len(state.Members) != 3) {
			return fmt.Errorf("the cluster is %+v", state)
		}
		return err
	})
	return db, []*process{n1, n2, n3}
}

type process struct {
	cmd          *exec.Cmd
	http, gossip string
}

func startNode(t *testing.T, dir string, args ...string) *process {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p := &process{cmd: exec.Command(self, args...)}
	p.cmd.Dir = dir
	p.cmd.Env = append(os.Environ(), asNode+"=1")
	p.cmd.Stderr = t.Output()
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.kill)
	if _, err := fmt.Fscanf(stdout, "http %s gossip %s", &p.http, &p.gossip); err != nil {
		t.Fatalf("read the node's addresses: %v", err)
	}
	return p
}

// kill sends SIGKILL, unless the process has exited already.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	tick := time.Tick(50 * time.Millisecond)
	timeout := time.After(5 * time.Minute)
	for err := check(); err != nil; err = check() {
		select {
		case <-tick:
		case <-timeout:
			t.Fatal(err)
		}
	}
}
