package server

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// startDiscarding runs a node that does not drain when it stops.
func startDiscarding(t *testing.T, cfg Config) (s *Server, db *client.Client, stop func()) {
	t.Helper()
	cfg.Store.Discard = true
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	stop = runUntil(t, s)
	db, err = client.Options{Tries: 1}.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return s, db, stop
}

func TestCancelledJoinStaysIdleUnderARestartPolicy(t *testing.T) {
	t.Parallel()
	const stopCommand = "`docker compose stop thunder2`"
	ctx := t.Context()
	first, cluster, _ := startDiscarding(t, Config{Name: "thunder1", Deployment: "compose"})
	if err := first.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	for i := range 200 {
		mustCommand(t, first, "SET", fmt.Sprint(i), strings.Repeat("v", 10<<10))
	}
	cfg := Config{Name: "thunder2", Deployment: "compose", Cluster: Cluster{Join: []string{first.GossipAddr()}}}
	cfg.Limits.Transfer = 1 << 10
	joiner, db, stop := startDiscarding(t, cfg)
	eventually(t, func() error {
		result, err := cluster.CancelRebalance(ctx)
		if err == nil && !strings.Contains(strings.Join(result.Effects, " "), stopCommand) {
			t.Errorf("cancel says %q", result.Effects)
		}
		return err
	})

	eventually(t, func() error {
		select {
		case <-joiner.ended:
			t.Fatal("the node has exited, so Compose would restart it")
		default:
		}
		state, err := db.Cluster(ctx)
		if err != nil {
			return err
		}
		if p := state.Problems; len(p) != 1 || p[0].Kind != problemkind.JoinCancelled || !strings.Contains(p[0].Do, stopCommand) {
			return fmt.Errorf("the problems are %+v", p)
		}
		return nil
	})
	if started, ready := db.Started(ctx), db.Ready(ctx); started != nil || ready == nil {
		t.Errorf("the startup probe gives %v and the readiness probe %v; want only the second to fail", started, ready)
	}
	eventually(t, func() error {
		state, err := cluster.Cluster(ctx)
		if err == nil && (!state.Settled || len(state.Members) != 1) {
			return fmt.Errorf("the cluster is %+v", state)
		}
		return err
	})

	// A restart joins again, and a leave still ends the process.
	stop()
	cfg.Limits.Transfer = 0
	joiner, db, _ = startDiscarding(t, cfg)
	if err := joiner.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	eventually(t, func() error {
		_, err := db.Leave(ctx)
		return err
	})
	eventually(t, func() error {
		select {
		case <-joiner.ended:
			return nil
		default:
			return errors.New("the node is still running")
		}
	})
}
