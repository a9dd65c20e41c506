package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// What one of three nodes keeps its entries in hangs: every request is served, that node
// says what is wrong, and is itself again when its store is.
func TestHangingServer(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	var hung *testenv.Server
	for i, n := range nodes {
		s := testenv.Redis().Start(t)
		n.args = append(n.args, "--store", "redis://"+s.Addr)
		if i == 0 {
			hung = s
		} else {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	if err := signalPID(hung.Process.Pid, sigStop); err != nil {
		t.Fatal(err)
	}
	round := func(status int) {
		t.Helper()
		for i := range 30 {
			expect(t, status, http.MethodPut, nodes[i%3].key(fmt.Sprint(i)), "v")
			expect(t, 200, http.MethodGet, nodes[(i+1)%3].key(fmt.Sprint(i)), "")
		}
	}
	round(201) // nobody knows yet
	await(t, 2*time.Minute, func() error {
		st, err := nodes[1].status()
		if err == nil && (st.Settled || st.Members[0].Trouble == "") {
			err = fmt.Errorf("n2 sees %+v", st)
		}
		return err
	})
	expect(t, 503, http.MethodGet, nodes[0].url("/readyz"), "")
	round(204)
	if err := signalPID(hung.Process.Pid, sigCont); err != nil {
		t.Fatal(err)
	}
	awaitMembers(t, nodes, 3)
	expect(t, 200, http.MethodGet, nodes[0].url("/readyz"), "")
	round(204)
}
