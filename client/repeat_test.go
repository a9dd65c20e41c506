package client_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func renew(ctx context.Context, c *client.Client, opts ...client.Option) error {
	_, err := c.Renew(ctx, "k", 10*time.Second, opts...)
	return err
}

func TestOnlyUnconditionalRenewalsLeaveAFrozenNode(t *testing.T) {
	t.Parallel()
	put := func(ctx context.Context, c *client.Client, opts ...client.Option) error {
		_, err := c.Put(ctx, "k", nil, opts...)
		return err
	}
	add := func(ctx context.Context, c *client.Client, opts ...client.Option) error {
		_, err := c.Add(ctx, "k", 1, opts...)
		return err
	}
	ifExists := []client.Option{client.IfMatch("*")}
	repeating := client.Options{RepeatWrites: true}
	for name, test := range map[string]struct {
		client client.Options
		send   func(context.Context, *client.Client, ...client.Option) error
		opts   []client.Option
		want   error
	}{
		"renewal":                 {client.Options{}, renew, nil, nil},
		"conditional renewal":     {repeating, renew, ifExists, client.ErrUnclear},
		"renewal without retries": {client.Options{Tries: 1}, renew, nil, client.ErrUnclear},
		"put":                     {client.Options{}, put, nil, client.ErrUnclear},
		"conditional put":         {repeating, put, ifExists, client.ErrUnclear},
		"add":                     {repeating, add, nil, client.ErrUnclear},
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				n.Pause("a")
				err := test.send(n.within(3*time.Second), n.client(test.client, "ab"), test.opts...)
				moved := n.count("b/v1/kv/k") > 0
				if !errors.Is(err, test.want) || moved != (test.want == nil) {
					t.Errorf("got %v, want %v; the write reached b: %v", err, test.want, moved)
				}
			})
		})
	}
}

// A late first attempt would set an old expiry, and so could delete a key that was renewed or replaced since.
func TestRenewalIsRepeatedOnlyAfterItsFirstAttemptHasExpired(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]transport{
		"frozen":          hang,
		"lost connection": func(*http.Request) (*http.Response, error) { return nil, errors.New("reset") },
		"a proxy's 502":   func(r *http.Request) (*http.Response, error) { return answer(r, http.StatusBadGateway), nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var firstExpires, repeated time.Time
			rt := func(r *http.Request) (*http.Response, error) {
				isRenewal := r.Method == http.MethodPatch
				if r.URL.Host == "b" {
					if isRenewal {
						repeated = time.Now()
					}
					return answer(r, http.StatusNoContent), nil
				}
				if isRenewal {
					firstExpires = time.Now().Add(nodeLimit(t, r))
				}
				return fail(r)
			}
			inBubble(t, client.Options{}, "ab", rt, func(t *testing.T, c *client.Client, j *journal) {
				if err := renew(t.Context(), c); err != nil {
					t.Fatal(err)
				}
				if !repeated.After(firstExpires) || repeated.Sub(j.began) > time.Second {
					t.Errorf("the renewal was repeated after %v, and its first attempt expired after %v", repeated.Sub(j.began), firstExpires.Sub(j.began))
				}
			})
		})
	}
}

// nodeLimit returns the time that a request gives its node.
func nodeLimit(t *testing.T, r *http.Request) time.Duration {
	limit, err := time.ParseDuration(r.Header.Get("ThunderDB-Timeout"))
	if err != nil {
		t.Error(err)
	}
	return limit
}

func TestRenewalSucceedsInASlowCluster(t *testing.T) {
	t.Parallel()
	const needed = 8 * time.Second
	rt := func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == "f" {
			return hang(r)
		}
		if r.Method != http.MethodPatch {
			return answer(r, http.StatusOK), nil
		}
		limit := nodeLimit(t, r)
		time.Sleep(min(limit, needed))
		if limit < needed {
			return answer(r, http.StatusGatewayTimeout, "ThunderDB-Node", r.URL.Host), nil
		}
		return answer(r, http.StatusNoContent), nil
	}
	for _, hosts := range []string{"a", "abc", "fa", "af"} { // Node f is frozen.
		inBubble(t, client.Options{}, hosts, rt, func(t *testing.T, c *client.Client, j *journal) {
			err := renew(t.Context(), c)
			if took := time.Since(j.began); err != nil || took > needed+3*time.Second {
				t.Errorf("with the nodes %s: got %v after %v", hosts, err, took)
			}
		})
	}
}

func TestMovedRenewalOfAMissingKeyHasAKnownOutcome(t *testing.T) {
	t.Parallel()
	rt := func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == "a" {
			return hang(r)
		}
		return answer(r, http.StatusNotFound, "ThunderDB-Node", "b"), nil
	}
	inBubble(t, client.Options{}, "ab", rt, func(t *testing.T, c *client.Client, _ *journal) {
		if err := renew(t.Context(), c); !errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrUnclear) {
			t.Errorf("got %v, want only ErrNotFound", err)
		}
	})
}
