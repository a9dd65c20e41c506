package peer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestChannelsOfALaneDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, seen, _ := heldPeer(t, ClientConfig{})
		var outcomes []<-chan error
		for i, key := range []string{"first", "second", "third", "behind the second"} {
			call := callOf(Transactions, get(key))
			call.Channel = []uint8{0, 7, 8, 7}[i]
			outcomes = append(outcomes, started(t, c, call, time.Minute))
			synctest.Wait()
		}
		if len(seen) != 3 {
			t.Errorf("the peer is serving %d calls, want one per channel", len(seen))
		}
		_ = c.Close()
		for i, outcome := range outcomes {
			if err := <-outcome; !errors.Is(err, ErrUnavailable) {
				t.Errorf("call %d ended with %v, want ErrUnavailable", i, err)
			}
		}
		call := callOf(Transactions, get("late"))
		call.Channel = 9
		if err := c.Do(t.Context(), call); !errors.Is(err, ErrNotSent) {
			t.Errorf("a new channel of a closed client: %v, want ErrNotSent", err)
		}
	})
}
