package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestExecutorLines(t *testing.T) {
	t.Parallel()
	active := func(nodes ...int) (all []client.Executor) {
		for j, n := range nodes {
			all = append(all, client.Executor{Journal: j, Node: fmt.Sprint("n", n), State: client.ExecutorActive})
		}
		return all
	}
	down := func(j int, node string) client.Executor {
		return client.Executor{Journal: j, Node: node, State: client.ExecutorDown}
	}
	unknown := func(j int) client.Executor { return client.Executor{Journal: j, State: client.ExecutorUnknown} }
	for want, cluster := range map[string]client.Cluster{
		"": {},
		"transaction executor: none; one starts on demand":                                         {ExecutorState: client.ExecutorNone},
		"transaction executors: 4 active, on n1, n2 and n3":                                        {Executors: active(3, 1, 2, 1)},
		"transaction executors: 7 active, on 6 nodes":                                              {Executors: active(1, 2, 3, 4, 5, 6, 1)},
		"transaction executor of journal 0: unknown; no quorum of its journal's replicas answered": {Executors: []client.Executor{unknown(0)}},
		`transaction executors: 1 active, on n1
transaction executor of journals 2 and 9: n2, which is down; another node takes over automatically
transaction executor of journals 3 and 5: unknown; no quorum of its journal's replicas answered
transaction executor of journal 4: n3, which is down; another node takes over automatically`: {
			Executors: append(active(1), down(2, "n2"), unknown(3), down(4, "n3"), unknown(5), down(9, "n2")),
		},
	} {
		if got := strings.Join(executorLines(&cluster), "\n"); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}
