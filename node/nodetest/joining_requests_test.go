package nodetest

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// requestKey sends one HTTP request for the key k, without retries. It returns the status, and how long that took.
func (c *txnCluster) requestKey(name, method, body string) (int, time.Duration) {
	c.t.Helper()
	transport := &http.Transport{DialContext: c.dialHTTP}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+name+"/v1/kv/k", strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	began := time.Now()
	response, err := transport.RoundTrip(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode, time.Since(began)
}

func TestKeyRequestWaitsForANodeThatIsJoining(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		method, body string
		want         int
	}{
		{http.MethodGet, "", http.StatusOK},
		{http.MethodPut, "2", http.StatusNoContent},
		{http.MethodPatch, `{"add":1}`, http.StatusOK},
		{http.MethodDelete, "", http.StatusNoContent},
	} {
		t.Run(test.method, func(t *testing.T) {
			t.Parallel()
			txnScenario(t, Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
				c.expect("OK", "n1", "SET", "k", "1")
				if c.Start("n2").Ring() != nil {
					t.Fatal("n2 has a ring before the request")
				}
				if status, took := c.requestKey("n2", test.method, test.body); status != test.want {
					t.Errorf("got %d after %v, want %d", status, took, test.want)
				}
			})
		})
	}
}

func TestKeyRequestThatWaitsForAJoinIsRefusedByAClosedCluster(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		interrupted := node.Seed{
			ID:    "file",
			Check: func() (int64, error) { return 1, nil },
			Read:  func(func(node.Record) error) error { return io.ErrUnexpectedEOF },
		}
		if _, err := c.Node("n1").LoadOnce(t.Context(), interrupted); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatal(err)
		}
		c.Start("n2")
		if status, took := c.requestKey("n2", http.MethodPut, "1"); status != http.StatusServiceUnavailable {
			t.Errorf("got %d after %v, want 503", status, took)
		}
	})
}

func TestKeyRequestWaitsOneSecondForANodeThatCannotJoin(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		c.Kill("n1")
		c.Start("n2")
		status, took := c.requestKey("n2", http.MethodGet, "")
		if status != http.StatusServiceUnavailable || took != time.Second {
			t.Errorf("got %d after %v, want 503 after 1s", status, took)
		}
	})
}
