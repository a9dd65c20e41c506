package nodehttp

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestShortDeadlinesAvoidOnlyAnAddressThatStaysSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const name = "db:80"
		f := NewFailover(nil, nil)
		f.recordLookup(name, []net.IPAddr{{IP: net.IPv4(10, 0, 0, 1)}, {IP: net.IPv4(10, 0, 0, 2)}})
		request := func() *Attempt {
			_, a := f.Trace(t.Context(), name)
			a.connectDone("tcp", "10.0.0.1:80", nil)
			time.Sleep(minSilence / 5)
			return a
		}
		for range 20 {
			request().TimedOut()
			request().Answered()
		}
		if avoided := f.avoided(name); len(avoided) != 0 {
			t.Errorf("avoids %v, which answers", avoided)
		}
		for range 5 {
			request().TimedOut()
		}
		if avoided := f.avoided(name); len(avoided) != 1 {
			t.Errorf("avoids %v, want the silent address", avoided)
		}
		time.Sleep(avoidSilent + time.Second)
		if avoided := f.avoided(name); len(avoided) != 0 {
			t.Errorf("still avoids %v", avoided)
		}
	})
}
