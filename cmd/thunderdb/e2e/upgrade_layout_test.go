package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

func (n *node) expectLayout(want string) {
	n.t.Helper()
	if out, errs, code := n.try("layout"); code != 0 || strings.TrimSpace(out) != want {
		n.t.Fatalf("the layout at %s: exit code %d, %s%s; want %s", n.name, code, out, errs, want)
	}
}

// A node without layouts bootstraps beside three of the current build. Four nodes are the fewest on which the layouts differ.
func TestLayoutChangesOnlyAfterTheUpgradeAndOnRequest(t *testing.T) {
	t.Parallel()
	old := lastWithoutLayouts.program(t)
	nodes := newNodes(t, 4)
	seeds := fmt.Sprintf("%s:7946,%s:7946", nodes[0].ip, nodes[3].ip)
	nodes[3].program = old
	for _, n := range nodes {
		n.args = append(append(n.args, "--join", seeds), onDisk(t.TempDir())...)
	}
	nodes[3].args = append(nodes[3].args, "--bootstrap")
	for _, n := range nodes {
		n.start()
	}
	awaitMembers(t, nodes, 4)
	bulk(t, nodes[0], 2000)
	nodes[0].expectLayout("scattered")
	if out, errs, code := nodes[0].try("layout", "grouped", "--yes"); code == 0 || !strings.Contains(errs, "upgrade n4") {
		t.Fatalf("a change of layout beside an older member: exit code %d, %s%s", code, out, errs)
	}
	if out, errs, code := nodes[0].try("cancel"); code == 0 || !strings.Contains(errs, "upgrade n4") {
		t.Fatalf("a cancellation beside an older member: exit code %d, %s%s", code, out, errs)
	}

	nodes[3].restartAs(binary)
	awaitMembers(t, nodes, 4)
	nodes[0].awaitLevel()
	nodes[0].expectLayout("scattered")
	if out, errs, code := nodes[0].try("layout", "grouped", "--yes"); code != 0 || !strings.Contains(errs, "replicas will move") {
		t.Fatalf("a change of layout: exit code %d, %s%s", code, out, errs)
	}
	// The CLI of the release still works.
	if out, err := exec.Command(old, "status", "--wait", "--addr", nodes[0].url("")).CombinedOutput(); err != nil {
		t.Fatalf("status of the release: %v: %s", err, out)
	}
	nodes[3].expectLayout("grouped")
	checkBulk(t, nodes, 2000)
}

func TestNewClusterIsGroupedAndRefusesOlderNodes(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 2)
	nodes[0].args = append(nodes[0].args, onDisk(t.TempDir())...)
	nodes[1].args = append(nodes[1].args, "--join", nodes[0].ip+":7946")
	nodes[1].program = lastWithoutLayouts.program(t)
	nodes[0].start()
	awaitReady(t, nodes[0])
	nodes[0].expectLayout("grouped")
	nodes[1].start()
	nodes[1].awaitLogged("the cluster requires feature level")
	nodes[0].restartAs(nodes[1].program)
	nodes[0].awaitLogged("a newer version of ThunderDB")
}

func TestOpensTheGroupedAndCancelledRingsOfEachRelease(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.has(feature.Cancellation) {
			continue
		}
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			members := r.startAndCancelAJoin(t)
			want := members[0].placement()
			for _, n := range members {
				n.kill()
			}
			for _, n := range members {
				n.program = binary
				n.start()
			}
			awaitMembers(t, members, len(members))
			members[0].expectLayout("grouped")
			if got := members[0].placement(); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			checkBulk(t, members, 2000)
		})
	}
}

// startAndCancelAJoin returns four disk nodes of the release, whose latest ring version cancels the one before it.
func (r *release) startAndCancelAJoin(t *testing.T) []*node {
	t.Helper()
	nodes := durable(t, 5)
	members := nodes[:4]
	for _, n := range members {
		n.program = r.program(t)
		n.start()
	}
	awaitMembers(t, members, len(members))
	bulk(t, members[0], 2000)

	joiner := nodes[4]
	joiner.program = r.program(t)
	joiner.args = append(joiner.args, "--transfer-rate", "1KiB")
	joiner.start()
	awaitMoving(t, members[0])
	members[0].succeed("cancel")
	joiner.awaitLogged("this node has left the cluster")
	awaitMembers(t, members, len(members))
	return members
}

// placement describes the node's ring: its version, and how many partitions each member owns and holds.
func (n *node) placement() string {
	n.t.Helper()
	state, err := n.status()
	if err != nil {
		n.t.Fatal(err)
	}
	text := fmt.Sprint("ring ", state.RingVersion)
	for _, m := range state.Members {
		text += fmt.Sprintf(", %s %d/%d", m.Name, m.Partitions, m.Held)
	}
	return text
}
