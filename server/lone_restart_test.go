package server

import (
	"fmt"
	"strings"
	"testing"
)

func TestNodeThatRestartsAloneNamesTheMembersThatItAwaits(t *testing.T) {
	t.Parallel()
	first := Config{Name: "n1", Store: Store{URL: storeDisk + t.TempDir()}}
	second := Config{Name: "n2", Store: Store{URL: storeDisk + t.TempDir()}}
	var stopErr error
	err := serveOnce(t, first, func(n1 *Server) {
		second.Cluster = joining(n1)
		stopErr = serveOnce(t, second, func(*Server) {})
	})
	if err != nil || stopErr != nil {
		t.Fatal(err, stopErr)
	}

	alone, err := New(first)
	if err != nil {
		t.Fatal(err)
	}
	runUntil(t, alone)
	eventually(t, func() error {
		if _, err := alone.Client().Get(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), "waiting for n2") {
			return fmt.Errorf("a read returns %w", err)
		}
		return nil
	})
}
