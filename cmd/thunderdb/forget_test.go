package main

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestForcePromptStatesTheShareOfLostKeys(t *testing.T) {
	t.Parallel()
	ring := &client.Ring{Members: []client.RingMember{{Name: "a"}, {Name: "b"}, {Name: "c"}}, Table: [][]int{{0, 1}, {1, 2}, {2, 0}, {0, 1}}}
	state := &client.Cluster{Members: []client.Member{{Name: "a", Status: "alive"}, {Name: "b", Status: "alive"}, {Name: "c", Status: "down"}}}
	if got := describeLoss(state, ring); got != "" {
		t.Errorf("every key has a replica, but got %q", got)
	}
	state.Members[1].Status = "down"
	if got := describeLoss(state, ring); !strings.Contains(got, "25% of the keys") {
		t.Errorf("one of four partitions has no replica, but got %q", got)
	}
}
