package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

func TestWaitAcceptsSlowMembersAndOverloadButNoOtherProblem(t *testing.T) {
	t.Parallel()
	const wait = "status --wait --timeout 1ms"
	slow := client.Fault{State: client.StateDegraded, Node: "n3", What: "n3 lags", Kind: problemkind.MemberSlow}
	overload := client.Fault{State: client.StateDegraded, What: "requests queue", Kind: problemkind.Overloaded}
	other := client.Fault{State: client.StateDegraded, Node: "n2", What: "the clock of n2 is slow"}
	warning := client.Fault{State: client.StateOK, Warning: "backup", What: "backups fail"}
	for name, test := range map[string]struct {
		args     string
		problems []client.Fault
		settled  bool
		code     int
		stderr   string
	}{
		"only slow":       {wait, []client.Fault{slow, warning}, true, exitDone, "warning: all keys are fully replicated, but n3 is slow"},
		"only overloaded": {wait, []client.Fault{overload}, true, exitDone, "warning: all keys are fully replicated, but the cluster is overloaded"},
		"without --wait":  {"status", []client.Fault{slow}, true, exitDegraded, ""},
		"another problem": {wait, []client.Fault{slow, other}, true, exitDegraded, "waiting: the clock of n2"},
		"rebalancing":     {wait, []client.Fault{slow}, false, exitDegraded, "waiting: a rebalance"},
		"no known cause":  {wait, nil, true, exitDegraded, "waiting"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				json.NewEncoder(w).Encode(client.Cluster{State: client.StateDegraded, Problems: test.problems, Settled: test.settled})
			}))
			defer node.Close()
			var stdout, stderr strings.Builder
			code := run(t.Context(), append(strings.Fields(test.args), "--addr", node.URL), nil, &stdout, &stderr)
			if code != test.code || !strings.HasPrefix(stdout.String(), "DEGRADED") || !strings.HasPrefix(stderr.String(), test.stderr) {
				t.Errorf("exit code %d, want %d\n%s%s", code, test.code, &stdout, &stderr)
			}
		})
	}
}
