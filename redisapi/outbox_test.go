package redisapi

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// startWithLedger serves a node whose clients may have about 3.5 MiB of unread messages.
func startWithLedger(t *testing.T) (addr string, ledger *clientmem.Ledger) {
	f := newFake(t)
	s := New(Config{}, f, hclog.NewNullLogger())
	f.deliver = s.Deliver
	s.service.Ledger = clientmem.NewLedger(work.Fixed(16 << 20))
	return serve(t, s), s.service.Ledger
}

// The stalled subscribers are each within their own limit, but together exceed the node's.
func TestStalledSubscribersMakeWayForOneThatReads(t *testing.T) {
	t.Parallel()
	addr, ledger := startWithLedger(t)
	busy, publisher := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	busy.do(t, "SUBSCRIBE", "busy")
	stalled := []string{"a", "b", "c", "d"}
	for _, channel := range stalled {
		dialRaw(t, "tcp", addr).do(t, "SUBSCRIBE", channel)
	}
	text := strings.Repeat("x", 100_000)
	for receivers := len(stalled); receivers > 0; {
		receivers = 0
		for _, channel := range stalled {
			receivers += strings.Count(publisher.do(t, "PUBLISH", channel, text), ":1")
		}
		if held := ledger.Held(clientmem.Messages); held > ledger.Limit(clientmem.Messages) {
			t.Fatalf("unread messages hold %d bytes", held)
		}
		publisher.do(t, "PUBLISH", "busy", text)
		if got := busy.reply(t); !strings.HasSuffix(got, text+"\r\n") {
			t.Fatalf("the reading subscriber got %.60q, want the published message", got)
		}
	}
}
