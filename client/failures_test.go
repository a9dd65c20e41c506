package client_test

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// mixedCluster answers by host: u is unavailable, p is a proxy without a node, d denies the token, and others refuse connections.
func mixedCluster(r *http.Request) (*http.Response, error) {
	switch r.URL.Host {
	case "u":
		return answer(r, http.StatusServiceUnavailable, "ThunderDB-Node", "u"), nil
	case "p":
		return answer(r, http.StatusBadGateway), nil
	case "d":
		return answer(r, http.StatusUnauthorized, "ThunderDB-Node", "d"), nil
	}
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

func TestErrorHasTheReasonOfAnyAttempt(t *testing.T) {
	t.Parallel()
	for _, hosts := range []string{"uab", "aub", "abu", "aup"} {
		t.Run(hosts, func(t *testing.T) {
			inBubble(t, client.Options{Tries: 3}, hosts, mixedCluster, func(t *testing.T, c *client.Client, _ *journal) {
				_, getErr := c.Get(t.Context(), "k")
				var watchErr error
				for _, err := range c.Watch(t.Context(), client.WatchOptions{Key: "k"}) {
					watchErr = err
				}
				for _, err := range []error{getErr, watchErr} {
					if !errors.Is(err, client.ErrUnavailable) || !strings.Contains(err.Error(), `"k": not enough replicas`) {
						t.Errorf("got %v, want it to start with the node's reason", err)
					}
				}
				if strings.HasSuffix(hosts, "b") && !errors.Is(getErr, syscall.ECONNREFUSED) {
					t.Errorf("%v does not match the last attempt's error", getErr)
				}
			})
		})
	}
}

func TestFinalRejectionHidesEarlierFailures(t *testing.T) {
	t.Parallel()
	inBubble(t, client.Options{}, "ud", mixedCluster, func(t *testing.T, c *client.Client, _ *journal) {
		_, err := c.Get(t.Context(), "k")
		if !errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrUnavailable) {
			t.Errorf("got %v, want only the rejection", err)
		}
	})
}

// inTurn returns a node that gives the answers in order, and then repeats the last.
func inTurn(t *testing.T, answers ...http.HandlerFunc) string {
	var requests atomic.Int32
	return fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		answers[min(int(requests.Add(1)), len(answers))-1](w, r)
	})
}

// unchanged answers with an error that says that the request has had no effect.
func unchanged(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(client.Problem{Title: code, Code: code, Node: "n1", Detail: "nothing was changed"})
	}
}

func TestUnknownOutcomeHasNoClaimOfAnotherAttempt(t *testing.T) {
	t.Parallel()
	unknown := func(w http.ResponseWriter, _ *http.Request) { refuse(w, "unavailable", "unknown") }
	overloaded := unchanged(http.StatusTooManyRequests, "overloaded")
	unavailable := unchanged(http.StatusServiceUnavailable, "unavailable")
	full := unchanged(http.StatusInsufficientStorage, "store_full")
	for name, test := range map[string]struct {
		first, second http.HandlerFunc
		mentions      string
		isNot         error
		hasProblem    bool
	}{
		"overloaded, then lost":  {overloaded, hangUp, "(an earlier attempt: overloaded)", client.ErrOverloaded, false},
		"unavailable, then lost": {unavailable, hangUp, "(an earlier attempt: unavailable)", client.ErrUnavailable, false},
		"unknown, then lost":     {unknown, hangUp, "(an earlier attempt: not enough replicas answered)", client.ErrUnavailable, false},
		"lost, then overloaded":  {hangUp, overloaded, "(a later attempt: overloaded)", client.ErrOverloaded, false},
		"unknown, then full":     {unknown, full, "(a later attempt: store_full)", client.ErrFull, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClient(t, client.Options{Tries: 2, RepeatWrites: true}, inTurn(t, test.first, test.second))
			_, err := c.Put(t.Context(), "k", nil)
			if !errors.Is(err, client.ErrUnclear) || errors.Is(err, test.isNot) {
				t.Fatalf("got %v, want it to match ErrUnclear and not %q", err, test.isNot)
			}
			if text := err.Error(); strings.Contains(text, "nothing was changed") || !strings.HasSuffix(text, test.mentions) {
				t.Errorf("got %q, want only %q about the other attempt", text, test.mentions)
			}
			problem, hasProblem := errors.AsType[*client.Problem](err)
			if hasProblem != test.hasProblem || (hasProblem && problem.Applied != "unknown") {
				t.Errorf("the error has the problem %+v, which is not that of the last unknown outcome", problem)
			}
		})
	}
}

func TestRepeatedBatchDoesNotDenyWhatItsFirstAttemptMayHaveWritten(t *testing.T) {
	t.Parallel()
	partlyRefused := func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `[{"op":"put","key":"a","status":201},{"op":"get","key":"b","status":404},
			{"op":"put","key":"c","status":429,"error":"nothing was changed"}]`)
	}
	c := newClient(t, client.Options{RepeatWrites: true}, inTurn(t, hangUp, partlyRefused))
	results, err := c.Batch(t.Context(), []client.BatchOp{client.PutOp("a", nil), client.GetOp("b"), client.PutOp("c", nil)})
	if err != nil {
		t.Fatal(err)
	}
	if results[0].Err() != nil || !errors.Is(results[1].Err(), client.ErrNotFound) {
		t.Errorf("got %v and %v, want the node's results", results[0].Err(), results[1].Err())
	}
	err = results[2].Err()
	if !errors.Is(err, client.ErrUnclear) || strings.Contains(err.Error(), "nothing was changed") || results[2].Until.IsZero() {
		t.Errorf("got %v until %v, want an unknown outcome", err, results[2].Until)
	}
}

func TestFailedRangeDeletionNamesTheKeysThatAreGone(t *testing.T) {
	t.Parallel()
	firstStep := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"count":7,"cursor":"next"}`) }
	c := newClient(t, client.Options{Tries: 1}, inTurn(t, firstStep, unchanged(http.StatusTooManyRequests, "overloaded")))
	_, err := c.DeleteRange(t.Context(), client.KeyRange{Prefix: "k"}, false)
	if !errors.Is(err, client.ErrOverloaded) || !strings.Contains(err.Error(), "earlier requests deleted 7") {
		t.Errorf("got %v, want the refusal and the number of deleted keys", err)
	}
}
