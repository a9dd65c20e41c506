package command

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// newGroup returns a stream in pages whose group has consumers with the given numbers of pending entries.
func newGroup(t *testing.T, pending map[string]int) pagedWaiter {
	t.Helper()
	w := pagedWaiter{newFakeWaiter(), fakes.NewPages(collection.Limits{Soft: 512, Hard: 1 << 20}, 2048)}
	runLine(t, w, "XGROUP CREATE k g 0 MKSTREAM")
	for name, count := range pending {
		for range count {
			runLine(t, w, "XADD k * f v")
		}
		runLine(t, w, "XREADGROUP GROUP g "+name+" STREAMS k >")
	}
	return w
}

// pageAccesses runs a command, and returns its reply and how often it has read or written a page.
func pageAccesses(t *testing.T, w pagedWaiter, line string) (reply string, accesses int) {
	t.Helper()
	w.pages.Writes, w.pages.OnRead = 0, func(_ collection.PageID, data []byte) ([]byte, error) {
		accesses++
		return data, nil
	}
	reply = strings.Join(runLine(t, w, line), " ")
	return reply, accesses + w.pages.Writes
}

func TestPendingSummaryReadsOwnersInOnePass(t *testing.T) {
	t.Parallel()
	pending := map[string]int{"a": 31, "bb": 32, "b": 33, "idle": 0, "zzzzzz": 32, "c": 300}
	for i := range 1000 {
		pending[fmt.Sprint(i)] = 1
	}
	var owners []string
	for name, count := range pending {
		if count > 0 {
			owners = append(owners, fmt.Sprintf("*2 %s %d", name, count))
		}
	}
	slices.Sort(owners)
	w := newGroup(t, pending)
	got, accesses := pageAccesses(t, w, "XPENDING k g")
	if want := fmt.Sprintf("*%d %s", len(owners), strings.Join(owners, " ")); !strings.HasSuffix(got, want) {
		t.Errorf("got ...%s, want ...%s", got[len(got)-80:], want[len(want)-80:])
	}
	info, infoAccesses := pageAccesses(t, w, "XINFO CONSUMERS k g")
	for _, name := range []string{"a", "b", "bb", "c", "idle", "7"} {
		if want := fmt.Sprintf("name %s pending :%d ", name, pending[name]); !strings.Contains(info, want) {
			t.Errorf("XINFO CONSUMERS lacks %q", want)
		}
	}
	if max(accesses, infoAccesses) > len(pending)/4 {
		t.Errorf("XPENDING reads a page %d times, and XINFO CONSUMERS %d times", accesses, infoAccesses)
	}
}

func TestIdleConsumersCostNothing(t *testing.T) {
	t.Parallel()
	pending := map[string]int{"busy": 2}
	for i := range 3000 {
		pending[fmt.Sprint("idle", i)] = 0
	}
	w := newGroup(t, pending)
	for _, line := range []string{
		"XADD k 9000-0 f v", "XREADGROUP GROUP g idle7 STREAMS k >", "XREADGROUP GROUP g idle8 STREAMS k >",
		"XREADGROUP GROUP g new STREAMS k >", "XPENDING k g", "XACK k g 9000-0", "XINFO GROUPS k",
	} {
		if reply, accesses := pageAccesses(t, w, line); accesses > 60 || strings.HasPrefix(reply, "-") {
			t.Errorf("%s: got %q after %d page accesses", line, reply, accesses)
		}
	}
}

func BenchmarkPendingSummary(b *testing.B) {
	w := pagedWaiter{newFakeWaiter(), fakes.NewPages(collection.Limits{Soft: 512, Hard: 1 << 20}, 3072)}
	c := collection.New(collection.Stream)
	s := stream.Open(&c)
	s.Put(stream.Group{Name: []byte("g")})
	for i := range uint64(10_000) {
		s.Assign(stream.Pending{Group: []byte("g"), Consumer: fmt.Append(nil, i), ID: stream.ID{Millis: i + 1}})
	}
	s.Flush()
	(&object{Collection: c, key: []byte("k")}).save(w)
	for b.Loop() {
		if _, err := xPending(w, bytes.Fields([]byte("XPENDING k g"))); err != nil {
			b.Fatal(err)
		}
	}
}
