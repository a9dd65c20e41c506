package server

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTrackingRespectsTokenPrefixes(t *testing.T) {
	t.Parallel()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, fmt.Appendf(nil, "app sha256:%x read prefix=mine/\n", sha256.Sum256([]byte(scopedToken))), 0o600); err != nil {
		t.Fatal(err)
	}
	s := run(t, Config{Token: frontEndToken, Tokens: tokens, Listen: Listen{Redis: "127.0.0.1:0"}})
	as := func(token, commands string) func(string) string {
		return dialLines(t, s.RedisAddr(), "AUTH "+token+";"+commands)
	}
	var readers []func(string) string
	for _, commands := range []string{"CLIENT TRACKING ON BCAST", "CLIENT TRACKING ON;GET secret;GET mine/k"} {
		readers = append(readers, as(scopedToken, "HELLO 3;"+commands+";PING"))
		readers[len(readers)-1]("PONG")
	}
	admin := as(frontEndToken, "SET secret 1;SET mine/k 1;CLIENT ID;PING")("PONG")
	for i, read := range readers {
		if got := read("mine/k\r\n"); strings.Contains(got, "secret") {
			t.Errorf("reader %d got %q", i, got)
		}
	}
	lines := strings.Fields(admin)
	id := strings.TrimPrefix(lines[len(lines)-2], ":")
	if got := as(scopedToken, "CLIENT TRACKING ON REDIRECT "+id+";PING")("PONG"); !strings.Contains(got, "NOPERM") {
		t.Errorf("a redirection to another token's connection got %q", got)
	}
	target := as(scopedToken, "SUBSCRIBE __redis__:invalidate")
	target(":1\r\n")
	if got := as(frontEndToken, "PUBLISH __redis__:invalidate secret;PING")("PONG"); !strings.Contains(got, ":0\r\n") {
		t.Errorf("a message outside the prefix was delivered: %q", got)
	}
}

func TestRedirectToAnotherNodeChecksTheToken(t *testing.T) {
	t.Parallel()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, fmt.Appendf(nil, "app sha256:%x read prefix=mine/\n", sha256.Sum256([]byte(scopedToken))), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := runThree(t, Config{Token: frontEndToken, Tokens: tokens})
	for token, want := range map[string]string{scopedToken: "+OK\r\n+OK\r\n+OK", frontEndToken: "-NOPERM"} {
		replies := dialLines(t, nodes[0].RedisAddr(), "AUTH "+token+";CLIENT ID")(":")
		_, id, _ := strings.Cut(strings.TrimSpace(replies), ":")
		eventually(t, func() error {
			got := dialLines(t, nodes[1].RedisAddr(), "AUTH "+scopedToken+";CLIENT TRACKING ON REDIRECT "+id+";QUIT")("")
			if !strings.Contains(got, want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
}
