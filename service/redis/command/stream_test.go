package command

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// The differential test cannot check these, because they depend on the clock, on the size of Redis's
// nodes, or on a version after 7.0.
func TestStreamReplies(t *testing.T) {
	t.Parallel()
	const last = "18446744073709551615"
	const delivered = "XADD k 1 f v; XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >"
	many := numbered("XADD k * f v;", 350)
	for _, test := range []struct{ setup, line, want string }{
		{"", "XADD k * f v", "1500-0"},
		{"XADD k 2000-" + last + " f v", "XADD k * f v", "2001-0"},
		{"XADD k 7-1 f v", "XADD k 7-* f v", "7-2"},
		{"XADD k 7-" + last + " f v", "XADD k 7-* f v", "-" + string(errIDTooSmall)},
		{"XADD k " + last + "-" + last + " f v", "XADD k * f v", "-ERR The stream has exhausted"},
		{"XADD k 1 f v; XADD k 2 f w; XADD k 3 f x; XDEL k 3", "XREAD STREAMS k +", "*1 *2 k *1 *2 2-0 *2 f w"},
		{"", "XREAD COUNT 1 STREAMS k", "-ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$'"},
		{"XADD k 1 f v; XDEL k 1", "XSETID k 0", "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"},
		{"XADD k 2 f v", "XSETID k 1", "-ERR The ID specified in XSETID is smaller than the target stream top item"},
		{many, "XTRIM k MAXLEN ~ 51", ":200"},
		{many + "XTRIM k MAXLEN 320", "XTRIM k MAXLEN ~ 200", ":70"},
		{many, "XTRIM k MAXLEN ~ 0", ":350"},
		{many, "XTRIM k MAXLEN ~ 0 LIMIT 199", ":100"},
		{many, "XTRIM k MINID ~ 1000-299", ":200"},
		{many + "XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >", "XGROUP DELCONSUMER k g c; XPENDING k g", "*4 :0"},
		{delivered, "XPENDING k g IDLE 500 - + 1", "*1 *4 1-0 c :500 :1"},
		{delivered, "XCLAIM k g d 501 1 JUSTID", "*0"},
		{delivered, "XCLAIM k g d 500 1 IDLE 70; XPENDING k g - + 1", "*1 *4 1-0 d :70 :2"},
		{delivered, "XREADGROUP GROUP g c STREAMS k >; XINFO CONSUMERS k g", "*1 *8 name c pending :1 idle :0 inactive :500"},
		{"XGROUP CREATE k g 0 MKSTREAM; XREADGROUP GROUP g c BLOCK 0 STREAMS k >", "XINFO CONSUMERS k g", "*1 *8 name c pending :0 idle :500 inactive :-1"},
		{"XADD k 1 f v; PEXPIREAT k 9000", "XADD k 2 f v; PEXPIRETIME k", ":9000"},
	} {
		w := newFakeWaiter()
		w.run(t, test.setup)
		w.now += 500
		if got := w.run(t, test.line); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s after %.80s: got %q, want %q", test.line, test.setup, got, test.want)
		}
	}
}

func TestOversizedStreamReplyChangesNothing(t *testing.T) {
	t.Parallel()
	w := newFakeWaiter()
	w.run(t, "XADD k 1 f "+strings.Repeat("v", 1<<19)+"; XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >")
	before := w.entries["k"]
	for _, line := range []string{
		"XCLAIM k g d 0" + numbered("1", 1000),
		"XREADGROUP GROUP g c STREAMS" + numbered("k", 1000) + numbered("0", 1000),
		"XREAD STREAMS" + numbered("k", 1000) + numbered("0", 1000),
	} {
		if got := w.run(t, line); got != "-"+string(errTooMany) || w.entries["k"] != before {
			t.Errorf("%.30s: got %.80q, or the stream changed", line, got)
		}
	}
}

type pagedWaiter struct {
	*fakeWaiter
	pages *fakes.Pages
}

func (w pagedWaiter) Pages() collection.Pages { return w.pages }

func TestLargeStreamCommandsUseFewPages(t *testing.T) {
	t.Parallel()
	const entries, maxPages = 50_000, 40
	c := collection.New(collection.Stream)
	elements := []collection.Element{stream.Meta{LastID: stream.ID{Millis: entries}, EntriesAdded: entries}.Element()}
	for i := range uint64(entries) {
		elements = append(elements, stream.NewEntry(stream.ID{Millis: i + 1}, [][]byte{{'f'}, {'v'}}).Element())
	}
	c.Splice(0, 0, elements...)
	w := pagedWaiter{newFakeWaiter(), fakes.NewPages(collection.Limits{Soft: 4096, Hard: 1 << 20}, 2048)}
	(&object{Collection: c, key: []byte("k")}).save(w)
	runLine(t, w, "XGROUP CREATE k g 0")
	runLine(t, w, "XREADGROUP GROUP g c COUNT 20000 STREAMS k >")
	if pages, _ := w.pages.Live(collection.TreeOf(w.entries["k"])); pages < 20*maxPages {
		t.Fatalf("the stream has only %d pages", pages)
	}
	for _, test := range []struct{ line, want string }{
		{"XADD k MAXLEN 50000 * f v", "50000-1"},
		{"XLEN k", ":50000"},
		{"XREVRANGE k 30000 - COUNT 1", "*1 *2 30000-0"},
		{"XREAD COUNT 1 STREAMS k 40000", "*1 *2 k *1 *2 40001-0"},
		{"XREADGROUP GROUP g d COUNT 1 STREAMS k >", "*1 *2 k *1 *2 20001-0"},
		{"XREADGROUP GROUP g c COUNT 1 STREAMS k 7000", "*1 *2 k *1 *2 7001-0"},
		{"XACK k g 9000", ":1"},
		{"XDEL k 25000", ":1"},
		{"XCLAIM k g d 0 500 JUSTID", "*1 500-0"},
		{"XAUTOCLAIM k g d 0 12000 COUNT 1 JUSTID", "*3 12001-0 *1 12000-0"},
		{"XPENDING k g", "*4 :20000 1-0 20001-0 *2 *2 c 19997 *2 d 3"},
		{"XPENDING k g 600 + 1 d", "*1 *4 12000-0 d"},
		{"XINFO STREAM k FULL", "*18 length :49999"},
	} {
		read := map[collection.PageID]bool{}
		w.pages.Writes, w.pages.OnRead = 0, func(id collection.PageID, data []byte) ([]byte, error) {
			read[id] = true
			return data, nil
		}
		got := strings.Join(runLine(t, w, test.line), " ")
		if !strings.HasPrefix(got, test.want) || len(read)+w.pages.Writes > maxPages {
			t.Errorf("%s: got %.80q, want %q; %d pages read and %d writes", test.line, got, test.want, len(read), w.pages.Writes)
		}
	}
}

var streamWorkload = []string{
	"XADD k * f v", "XADD k * a 1 b 2", "XADD k MAXLEN 6 * f v", "XDEL k 1000-3", "XTRIM k MINID 1000-2", "XSETID k 1000-9",
	"XGROUP CREATE k g 0", "XGROUP CREATE k gg 0", "XGROUP SETID k g 0", "XGROUP DESTROY k gg", "XGROUP DELCONSUMER k g c",
	"XREADGROUP GROUP g c COUNT 2 STREAMS k >", "XREADGROUP GROUP gg cc STREAMS k >", "XREADGROUP GROUP g c STREAMS k 0",
	"XACK k g 1000-1", "XCLAIM k g cc 0 1000-0 1000-4 1000-4 FORCE", "XAUTOCLAIM k g c 0 - COUNT 2",
	"XPENDING k g", "XPENDING k g - + 9 c", "XINFO STREAM k", "XINFO STREAM k FULL", "XINFO CONSUMERS k g", "XREAD STREAMS k +",
}

// randomStream returns the elements of a stream after random commands.
func randomStream(t *testing.T, draw *rand.Rand) []collection.Element {
	w := newFakeWaiter()
	w.run(t, streamWorkload[0])
	for range 60 {
		w.run(t, streamWorkload[draw.IntN(len(streamWorkload))])
	}
	elements, err := collection.Decode(collection.Stream, w.entries["k"].Value)
	if err != nil {
		t.Fatal(err)
	}
	return elements
}

func TestCommandsKeepStreamsValid(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		if err := stream.Validate(randomStream(t, rand.New(rand.NewPCG(seed, 0)))); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func TestDamagedStreamsStillAnswer(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		draw := rand.New(rand.NewPCG(seed, 0))
		elements := randomStream(t, draw)
		for range 3 {
			e := &elements[draw.IntN(len(elements))]
			e.Name, e.Value = e.Name[:draw.IntN(len(e.Name)+1)], e.Value[draw.IntN(len(e.Value)+1):]
		}
		slices.SortFunc(elements, collection.Compare)
		value, err := collection.Encode(collection.Stream, slices.CompactFunc(elements, func(a, b collection.Element) bool {
			return collection.Compare(a, b) == 0
		}))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range streamWorkload {
			w := newFakeWaiter()
			w.Set([]byte("k"), kv.Entry{Value: value, ContentType: collection.Stream.ContentType()})
			if got := w.run(t, line+"; TYPE k"); got != "+stream" {
				t.Fatalf("seed %d: the type is %s after %s", seed, got, line)
			}
		}
	}
}
