package peer

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestAskWaitsForABusyPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		t.Cleanup(serveOn(t, p, ServerConfig{}, &fakeNode{serve: func(context.Context, *Call) {}}, Answers{
			"slow": func(context.Context, json.RawMessage) (any, error) {
				time.Sleep(4 * suspectAfter)
				return 7, nil
			},
		}))
		var got int
		if err := dialled(t, ClientConfig{Dial: p.dial}, "server:1").askWhileResponsive(t.Context(), "slow", nil, &got); err != nil || got != 7 {
			t.Errorf("askWhileResponsive = %d, %v; want 7", got, err)
		}
	})
}

func TestAskGivesUpOnASilentPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := dialled(t, ClientConfig{Dial: func(context.Context, string) (net.Conn, error) {
			ours, _ := net.Pipe()
			return ours, nil
		}}, "server:1")
		for _, want := range []time.Duration{suspectAfter, 0} {
			began := time.Now()
			if err := c.askWhileResponsive(t.Context(), "any", nil, new(any)); !errors.Is(err, ErrUnavailable) || time.Since(began) != want {
				t.Errorf("got %v after %v, want ErrUnavailable after %v", err, time.Since(began), want)
			}
		}
	})
}
