package server

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/node/peer"
)

// pausedReader blocks until it is resumed, and then has no data.
type pausedReader struct{ reached, resumed chan struct{} }

func (r pausedReader) Read([]byte) (int, error) {
	close(r.reached)
	<-r.resumed
	return 0, io.EOF
}

// startPausedLoad calls LoadOnce with text, and returns once a pass over it has read its first half. The passes compute the
// checksum, check the records, and store them. finish resumes the load, and returns its error.
func startPausedLoad(t *testing.T, s *Server, text string, pausedPass int) (finish func() error) {
	pause := pausedReader{make(chan struct{}), make(chan struct{})}
	pass := 0
	seed := Seed{Open: func() (Records, error) {
		var content io.Reader = strings.NewReader(text)
		pass++
		if pass == pausedPass {
			content = io.MultiReader(strings.NewReader(text[:len(text)/2]), pause, strings.NewReader(text[len(text)/2:]))
		}
		return Records{ReadCloser: io.NopCloser(content), Format: client.Text}, nil
	}}
	ended := make(chan error, 1)
	go func() {
		_, err := s.LoadOnce(t.Context(), seed)
		ended <- err
	}()
	finish = sync.OnceValue(func() error {
		close(pause.resumed)
		return <-ended
	})
	t.Cleanup(func() { _ = finish() })
	<-pause.reached
	return finish
}

func statusOf(t *testing.T, s *Server, path string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

func isDataLoading(p client.Fault) bool { return p.Kind == problemkind.DataLoading }

func TestNoNodeServesKeysUntilTheSeedIsLoaded(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Name: "n1", Listen: Listen{Redis: "127.0.0.1:0"}})
	var text strings.Builder
	for i := range 100 {
		fmt.Fprintf(&text, "k%02d 100\n", i)
	}
	finish := startPausedLoad(t, s, text.String(), 3)
	joiner, err := New(Config{Name: "n2", Store: Store{Discard: true}, Listen: Listen{Redis: "127.0.0.1:0"}, Cluster: Cluster{Join: []string{s.GossipAddr()}}})
	if err != nil {
		t.Fatal(err)
	}
	runUntil(t, joiner)

	for _, asked := range []*Server{s, joiner} {
		db := remoteOf(t, asked)
		defer db.Close()
		eventually(t, func() error {
			const want = "n1 and n2 serve no keys until the initial data is loaded; n1 has stored 50%"
			state, err := db.Cluster(t.Context())
			if err == nil && (state.State != client.StateDown || !state.Settled || !strings.Contains(state.Problems[0].What, want)) {
				err = fmt.Errorf("%s reports %s: %+v", asked.Name(), state.State, state.Problems)
			}
			return err
		})
		expectHTTPNotReady(t, asked.HTTPAddr(), requestsForData())
		expectRedisLoading(t, asked.RedisAddr())
		if _, err := asked.Client().Add(t.Context(), "k99", 1); !errors.Is(err, client.ErrUnavailable) || asked.Ready() == nil {
			t.Errorf("the embedded client gets %v, and Ready returns %v", err, asked.Ready())
		}
		for path, want := range map[string]int{"/livez": 200, "/ping": 200, "/metrics": 200, "/readyz": 503, "/startupz": 503} {
			if got := statusOf(t, asked, path); got != want {
				t.Errorf("%s: got %d, want %d", path, got, want)
			}
		}
	}

	if err := errors.Join(finish(), joiner.AwaitReady(t.Context())); err != nil {
		t.Fatal(err)
	}
	if sum, err := joiner.Client().Add(t.Context(), "k99", 1); sum != 101 || err != nil || s.Ready() != nil {
		t.Errorf("the sum is %d, %v, and Ready returns %v", sum, err, s.Ready())
	}
}

func TestNodeServesNoKeysAfterItsSeedWasRefused(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	if _, err := s.LoadOnce(t.Context(), seedOf(client.NDJSON, `{"key":"k"`)); err == nil {
		t.Fatal("the seed was loaded")
	}
	if _, err := s.Client().Get(t.Context(), "k"); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("got %v", err)
	}
	db := remoteOf(t, s)
	defer db.Close()
	state, err := db.Cluster(t.Context())
	if err != nil || !strings.Contains(state.Problems[0].What, "failed to load") {
		t.Errorf("the status is %+v, %v", state, err)
	}
}

func TestClusterThatHasItsInitialDataDoesNotWaitForAFile(t *testing.T) {
	t.Parallel()
	const text = "a 1\nb 2\n"
	s := run(t, Config{Name: "n1"})
	if _, err := s.LoadOnce(t.Context(), seedOf(client.Text, text)); err != nil {
		t.Fatal(err)
	}
	startPausedLoad(t, s, text, 1) // as after a restart

	joiner, err := New(Config{Name: "n2", Store: Store{Discard: true}, Cluster: Cluster{Join: []string{s.GossipAddr()}}})
	if err != nil {
		t.Fatal(err)
	}
	finish := startPausedLoad(t, joiner, text, 1)
	runUntil(t, joiner)
	db := remoteOf(t, s)
	defer db.Close()
	eventually(t, func() error {
		state, err := db.Cluster(t.Context())
		if err != nil {
			return err
		}
		if slices.ContainsFunc(state.Problems, isDataLoading) {
			t.Fatalf("the problems are %+v", state.Problems)
		}
		if len(state.Members) < 2 || state.Members[1].Silent {
			return fmt.Errorf("the members are %+v", state.Members)
		}
		return nil
	})
	if got := mustCommand(t, s, "EXISTS", "a", "b"); got != "2" || s.Ready() != nil {
		t.Errorf("%s keys exist, and Ready returns %v", got, s.Ready())
	}
	if err := errors.Join(finish(), joiner.AwaitReady(t.Context())); err != nil {
		t.Error(err)
	}
}

func TestSeedIsLoadedAfterAnOutage(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	const text = "a 1\nb 2\n"
	pass := 0
	seed := Seed{Open: func() (Records, error) {
		var content io.Reader = strings.NewReader(text)
		pass++
		if pass == 3 {
			content = io.MultiReader(strings.NewReader("a 1\n"), iotest.ErrReader(peer.ErrUnavailable))
		}
		return Records{ReadCloser: io.NopCloser(content), Format: client.Text}, nil
	}}
	if _, err := s.LoadOnce(t.Context(), seed); err != nil || pass <= 3 {
		t.Fatalf("got %v after %d passes", err, pass)
	}
	if got := mustCommand(t, s, "EXISTS", "a", "b"); got != "2" {
		t.Errorf("%s keys exist", got)
	}
}
