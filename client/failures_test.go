package client_test

import (
	"errors"
	"net"
	"net/http"
	"strings"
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
