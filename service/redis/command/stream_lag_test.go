package command

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// progressOf returns the entries-read and lag of the only group of the stream k. Unknown ones are "".
func progressOf(t *testing.T, w *fakeWaiter) (read, lag string) {
	t.Helper()
	_, progress, _ := strings.Cut(w.run(t, "XINFO GROUPS k"), "entries-read")
	read, lag, _ = strings.Cut(progress, "lag")
	return strings.Trim(read, " :"), strings.Trim(lag, " :")
}

func TestLagAfterEntriesAreRemoved(t *testing.T) {
	t.Parallel()
	const readOne, readAll = "XREADGROUP GROUP g c COUNT 1 STREAMS k >;", "XREADGROUP GROUP g c STREAMS k >;"
	for _, test := range []struct{ lines, read, lag string }{
		{"", "1", "4"},
		{"XTRIM k MAXLEN 1", "1", "1"},
		{"XTRIM k MAXLEN 1;" + readAll, "5", "0"},
		{"XTRIM k MINID 4;" + readOne, "4", "1"},
		{"XADD k MAXLEN 2 6 f v;" + readOne, "5", "1"},
		{"XTRIM k MAXLEN 0", "1", "0"},
		{"XTRIM k MAXLEN 0; XADD k 6 f v", "1", "1"},
		{"XDEL k 1 2", "1", "3"},
		{"XDEL k 1 2;" + readOne, "3", "2"},
		{"XDEL k 2", "1", ""},
		{"XDEL k 2;" + readOne, "", ""},
		{"XDEL k 2;" + readAll, "5", "0"},
		{"XCLAIM k g c 0 1 LASTID 3", "", ""},
		{"XCLAIM k g c 0 1 LASTID 5", "5", "0"},
		// Earlier releases and Redis 7.0 store such counters.
		{"XTRIM k MAXLEN 1; XGROUP SETID k g 5 ENTRIESREAD 2", "2", "0"},
		{"XTRIM k MAXLEN 1; XGROUP SETID k g 5 ENTRIESREAD 2; XADD k 6 f v;" + readOne, "6", "0"},
		{"XGROUP SETID k g 1 ENTRIESREAD 9", "9", "4"},
	} {
		w := newFakeWaiter()
		w.run(t, "XADD k 1 f v; XADD k 2 f v; XADD k 3 f v; XADD k 4 f v; XADD k 5 f v; XGROUP CREATE k g 0;"+readOne+test.lines)
		if read, lag := progressOf(t, w); read != test.read || lag != test.lag {
			t.Errorf("%s: entries-read is %q and lag %q, want %q and %q", test.lines, read, lag, test.read, test.lag)
		}
	}
}

// Any lag that is reported is the number of entries that the group would get, and only XDEL and
// moving the group can make it unknown.
func TestLagCountsUndeliveredEntries(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		w, random, added, disruptive := newFakeWaiter(), rand.New(rand.NewPCG(seed, 0)), 0, seed%2 == 0
		w.run(t, "XGROUP CREATE k g 0 MKSTREAM")
		for step := range 100 {
			recent := max(1, added-random.IntN(8))
			lines := []string{fmt.Sprint("XTRIM k MINID ", recent), fmt.Sprint("XTRIM k MAXLEN ", random.IntN(9)),
				"XREADGROUP GROUP g c COUNT 1 STREAMS k >", "XREADGROUP GROUP g c COUNT 2 NOACK STREAMS k >"}
			if disruptive {
				lines = append(lines, fmt.Sprint("XDEL k ", recent), fmt.Sprint("XCLAIM k g c 0 1 LASTID ", min(recent, added)))
			}
			line := lines[random.IntN(len(lines))]
			if random.IntN(2) == 0 {
				added++
				line = fmt.Sprint("XADD k ", added, " f v")
			}
			w.run(t, line)
			_, delivered, _ := strings.Cut(w.run(t, "XINFO GROUPS k"), "last-delivered-id ")
			want := strings.Fields(w.run(t, "XRANGE k ("+strings.Fields(delivered)[0]+" +"))[0][1:]
			if _, lag := progressOf(t, w); lag != want && (lag != "" || !disruptive) {
				t.Fatalf("seed %d, step %d, %s: the lag is %q, want %s", seed, step, line, lag, want)
			}
		}
	}
}
