package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// Nodes with the same token are a cluster, which serves clients that show it. Who
// has another or none is told so, clients and nodes; such a node ends rather than
// found a cluster of its own beside the one that it was to join.
func TestToken(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token+"\nthe-one-before-this\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--store", "memory", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0"}
	pairs := filepath.Join(t.TempDir(), "pairs")
	if err := os.WriteFile(pairs, []byte("a 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	first := start(t, append(args, "--name", "first", "--token", "@"+file, "--data", pairs)...)
	addr := first.await(first.stderr, `serving: .*http=(\S+)`)[0]
	first.await(first.stderr, `loaded: .*stored=1`)
	db, err := client.Options{Token: token}.New(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ready(t, db)
	state, err := db.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	join := []string{"--bootstrap", "--join", state.Members[0].Gossip}
	second := start(t, append(append(args, "--name", "second", "--token", token), join...)...)
	second.await(second.stderr, `process list; use THUNDERDB_TOKEN or --token @FILE`)
	its := second.await(second.stderr, `serving: .*http=(\S+)`)[0]
	other, err := client.Options{Token: token}.New(its)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	err = poll(t.Context(), func() (bool, error) {
		state, err := other.Cluster(t.Context())
		return err == nil && state.Settled && len(state.Members) == 2 && state.Members[1].Status == "alive", nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := db.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	if item, err := other.Get(t.Context(), "k"); err != nil || string(item.Value) != "v" {
		t.Errorf("get through the other: %+v, %v", item, err)
	}

	stranger := connect(t, addr)
	if err := stranger.Ready(t.Context()); err != nil {
		t.Errorf("whether it is ready, without the token: %v", err)
	}
	if _, err := stranger.Get(t.Context(), "k"); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("get without the token: %v", err)
	}
	for _, with := range [][]string{nil, {"--token", "fedcba9876543210"}} {
		p := start(t, append(append(append(args, "--name", "third"), with...), join...)...)
		p.await(p.stderr, `^thunderdb: .*all nodes of a cluster need the same --token`)
		if code := <-p.code; code != exitFailed {
			t.Errorf("with %q it ended with %d", with, code)
		}
	}

	var said strings.Builder
	leave := []string{"leave", "--addr", its, "--token", token}
	if code := run(t.Context(), leave, strings.NewReader(""), io.Discard, &said); code != exitDone {
		t.Errorf("leave ends with %d:\n%s", code, &said)
	}
}

// A token that could not be sent or is easily guessed is a mistake in the command
// line, and is not repeated in the error.
func TestBadTokens(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("too short\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for token, code := range map[string]int{
		"": exitUsage, "too short": exitUsage, "long enough but has spaces": exitUsage, "@" + file: exitUsage, file: exitUsage,
		"@" + file + ".missing": exitFailed,
	} {
		for _, command := range []string{"serve", "status"} {
			var said strings.Builder
			got := run(t.Context(), []string{command, "--token", token}, strings.NewReader(""), io.Discard, &said)
			if got != code || !strings.Contains(said.String(), "--token") || strings.Contains(said.String(), "too short") {
				t.Errorf("%s --token %q ends with %d:\n%s", command, token, got, &said)
			}
			if strings.HasPrefix(token, "@") && strings.Contains(said.String(), "process list") {
				t.Errorf("%s --token %q is warned of:\n%s", command, token, &said)
			}
		}
	}
}
