package notify

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

func TestParseFlags(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "", "KEA": "AKE", "Egx": "gxE", "KKg$": "g$K", "mnAE": "AnEm", "Kq": ""} {
		if got, err := ParseFlags(text); got.String() != want || (err != nil) != (text == "Kq") {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]Flags{"KE": 0, "A": 0, "Kd": 0, "Ex": Expired, "Knm": New | Miss} {
		if flags, _ := ParseFlags(text); flags.Classes() != want {
			t.Errorf("%q sends %q, want %q", text, flags.Classes(), want)
		}
	}
}

func TestLogKeepsWantedEventsInOrder(t *testing.T) {
	t.Parallel()
	log := Log{Wanted: String | Expired}
	var want, got []string
	for i := range 3000 {
		key := namespace.ID(i % (namespace.Databases + 1)).Key(fmt.Append(nil, "key", i))
		log.Add(Event{Class: Generic, Name: "del", Key: key})
		log.Add(Expiry(key, int64(i)))
		if namespace.Of(key) != namespace.Internal {
			want = append(want, fmt.Sprint(Expiry(key, int64(i))))
		}
	}
	for _, m := range log.Messages {
		if len(m.Value) > 2*messageBytes {
			t.Errorf("a message has %d bytes", len(m.Value))
		}
		for e := range Decode(m.Value) {
			got = append(got, fmt.Sprint(e))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %d events, want %d", len(got), len(want))
	}
	for range Decode(log.Messages[0].Value[:5]) {
		t.Error("a truncated event was decoded")
	}
}

func TestUnwrapOnlyChangesTheAnswersOfCommands(t *testing.T) {
	t.Parallel()
	log := Log{Wanted: String}
	log.Add(Event{Class: String, Name: "incrby"})
	answer := log.Answer([]byte(":1\r\n"))
	for function, want := range map[string][]byte{"redis incr": []byte(":1\r\n"), "custom": answer} {
		r := kv.Result{Entry: kv.Entry{Value: answer}}
		var none *Bus // a node that wants no events can still get some
		none.Report([]kv.Op{{Verb: kv.Update, Change: &kv.Change{Func: function}}}, func(int) *kv.Result { return &r })
		if !bytes.Equal(r.Entry.Value, want) {
			t.Errorf("%s: got %q, want %q", function, r.Entry.Value, want)
		}
	}
}

// slowNode is a cluster whose only member takes a while for each call.
type slowNode struct {
	Node
	delay time.Duration
	mu    sync.Mutex
	bytes int
}

func (*slowNode) Name() string             { return "n2" }
func (*slowNode) Members() ([]string, int) { return []string{"n1"}, 0 }

func (n *slowNode) PublishTo(ctx context.Context, _ string, messages []kv.Op) error {
	select {
	case <-time.After(n.delay):
	case <-ctx.Done():
		return ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.bytes += sizeOf(messages)
	return nil
}

func TestSendersWaitForSlowMembersButNotForSilentOnes(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{sendPatience / 2, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var logged strings.Builder
			b, n := NewBus(hclog.New(&hclog.LoggerOptions{Output: &logged})), &slowNode{delay: delay}
			b.Attach(n)
			b.Receive(new(message(listenType, "n1", []byte{byte(String)})))
			messages, began := slices.Repeat([]kv.Op{Message(make([]byte, messageBytes))}, 300), time.Now()
			for range 10 {
				b.Send(messages)
			}
			took := time.Since(began)
			b.mu.Lock()
			queued := b.links["n1"].bytes
			b.mu.Unlock()
			b.sending.Wait()
			if delay < sendPatience && (queued != 0 || n.bytes != 10*sizeOf(messages) || logged.Len() > 0) {
				t.Errorf("a slow member got %d bytes, and %d were left; log: %s", n.bytes, queued, &logged)
			}
			if delay > sendPatience && (took > sendPatience || queued > 4*maxQueued+sizeOf(messages) || strings.Count(logged.String(), "dropped") != 1) {
				t.Errorf("a silent member cost %v and %d bytes; log: %s", took, queued, &logged)
			}
		})
	}
}
