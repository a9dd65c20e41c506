package server

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// A file of tokens is read again when it changes, and a wrong one changes nothing.
func TestTokensAreReplaced(t *testing.T) {
	t.Parallel()
	const first, second = "the-first-of-the-tokens", "the-second-of-the-tokens"
	file := filepath.Join(t.TempDir(), "token")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		write(first)
		all, err := newSecret(Config{Token: "@" + file, Insecure: true})
		if err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex // guards log
		var log bytes.Buffer
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go all.follow(ctx, hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu}))
		for _, step := range []struct {
			text  string
			takes []string
			says  string
		}{
			{first + "\n" + second + "\n", []string{first, second}, "reloaded the Config.Token file: tokens=2"},
			{"\n " + second + "\r\n" + first, []string{second, first}, "reloaded the Config.Token file: tokens=2"},
			{second + "\nshort", []string{second, first}, "line 2: want at least 16"},
			{"\n", []string{second, first}, "the file contains no token"},
			{second, []string{second}, "reloaded the Config.Token file: tokens=1 open=false"},
			{second + "\nnone", []string{second, ""}, "reloaded the Config.Token file: tokens=2 open=true"},
			{"none\n" + second, []string{"", second}, "reloaded the Config.Token file: tokens=2 open=true"},
			{"none", []string{""}, "reloaded the Config.Token file: tokens=1 open=true"},
			{"none\nnobody", []string{""}, "line 2: want at least 16"},
		} {
			mu.Lock()
			log.Reset()
			mu.Unlock()
			write(step.text)
			time.Sleep(time.Minute)
			synctest.Wait()
			mu.Lock()
			said := log.String()
			mu.Unlock()
			for _, token := range []string{first, second, "", "short"} {
				if got := all.accepts(token); got != slices.Contains(step.takes, token) {
					t.Errorf("with the file %q, %q is taken: %t", step.text, token, got)
				}
			}
			var want [][]byte
			for _, token := range step.takes {
				var known []byte // nothing where there is no token, and no hash of that
				if token != "" {
					known = derive(token, "peer")
				}
				want = append(want, known)
			}
			if !slices.EqualFunc(all.peerSecrets(), want, bytes.Equal) {
				t.Errorf("with the file %q, nodes know %x", step.text, all.peerSecrets())
			}
			shown, err := ClientToken("@" + file)
			if right := strings.Contains(step.says, "reloaded"); (err == nil) != right || right && shown != step.takes[0] {
				t.Errorf("with the file %q, clients show %q, %v", step.text, shown, err)
			}
			if !strings.Contains(said, step.says) || strings.Count(said, "\n") != 1 {
				t.Errorf("with the file %q it says %q", step.text, said)
			}
		}
	})
}

// Where others than this machine reach a node, its file of tokens can open it to them no more
// than a missing token can.
func TestNoTokenInAFile(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token+"\nnone\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := Config{Token: "@" + file, Listen: Listen{HTTP: ":0"}}
	if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), `the token file contains "none": Config.Listen.HTTP :0`) {
		t.Errorf("a node starts, or says %v", err)
	}
	cfg.Token = token
	s, err := newSecret(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.set([]string{token, ""}); err == nil || s.open() {
		t.Errorf("it is opened: %t, %v", s.open(), err)
	}
	s.checkOpen = (&Config{Listen: cfg.Listen, Insecure: true}).checkOpen
	if err := s.set([]string{token, ""}); err != nil || !s.open() {
		t.Errorf("with Insecure, it is opened: %t, %v", s.open(), err)
	}
}
