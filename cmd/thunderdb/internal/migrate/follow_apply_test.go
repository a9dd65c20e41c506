package migrate

import (
	"bufio"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

// firstKeySource says that the first argument of a command is its key.
type firstKeySource struct{ sourceQueries }

func (firstKeySource) keysOf(o op) ([]key, error) { return []key{{o.db, o.args[1]}}, nil }

// replicateAll applies commands with the fixture's options. LONG stands for a key above the limit.
func (f *fixture) replicateAll(commands string) {
	f.t.Helper()
	data := encodeStream(strings.ReplaceAll(commands, "LONG", strings.Repeat("k", 1100)))
	stream := &streamReader{
		translator: translator{includes: func(int) bool { return true }, skip: f.SkipUnsupported, source: firstKeySource{}},
		in:         bufio.NewReader(strings.NewReader(data)),
		arrival:    time.Now,
	}
	for waiting := func() bool { return stream.offset < int64(len(data)) }; waiting(); {
		units, err := readBatch(stream, waiting)
		f.must(err)
		f.must(f.apply(f.t.Context(), &feed{}, units))
	}
}

func TestCommandsMayReadOrDeleteKeysThatCannotExist(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.replicateAll("SADD a x; SUNIONSTORE b a LONG; ZUNIONSTORE c 2 LONG a; CLUSTER SETSLOT 1 STABLE; UNLINK LONG a LONG")
	f.want("EXISTS a", "0")
	f.want("SMEMBERS b", `["x"]`)
	f.want("ZCARD c", "1")
}

func TestATransactionAboveALimitIsAppliedInParts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.timeOut = func(*http.Request) {}
	f.replicateAll("MULTI;" + strings.Repeat("INCR n;", 1000) + "EXEC")
	f.want("GET n", `"1000"`)
}

func TestABatchIsHalvedBetweenTransactions(t *testing.T) {
	t.Parallel()
	for commands, want := range map[string]int{
		"INCR a; MULTI; INCR b; INCR c; EXEC": 1,
		"MULTI; INCR b; INCR c; EXEC; INCR a": 4,
		"MULTI; INCR b; INCR c; EXEC":         2,
	} {
		if units, _ := readUnits(encodeStream(commands)); halve(units) != want {
			t.Errorf("%s: got %d, want %d", commands, halve(units), want)
		}
	}
}

func TestALargeCommandHasACheckpointOnlyAfterItsLastPart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	units, _ := readUnits(encodeStream("RPUSH list" + strings.Repeat(" "+strings.Repeat("x", 600_000), 2)))
	f.markCopied()
	for i, want := range []string{"0", "1"} {
		f.must(f.apply(t.Context(), &feed{}, units[i:i+1]))
		f.want("HEXISTS "+stateKey+" "+checkpointField(0), want)
		if acknowledges := f.progress.Load().applied.Offset > 0; acknowledges != (want == "1") {
			t.Errorf("after part %d, the command counts as applied: %t", i+1, acknowledges)
		}
	}
	f.want("LLEN list", "2")
}

func TestAFlushHasACheckpointOnlyAfterItsKeysAreDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.must(f.replicate("SET a 1"))
	hasCheckpoint := "HEXISTS " + stateKey + " " + checkpointField(0)
	f.want("LSET "+f.manifest.name+" 0 invalid", `"OK"`) // This interrupts the flush before its first deletion.
	if err := f.replicate("FLUSHALL"); err == nil {
		t.Fatal("the flush was not interrupted")
	}
	f.want("EXISTS a", "1")
	f.want(hasCheckpoint, "0")

	f.must(f.target.do(t.Context(), call(0, "LSET", f.manifest.name, "0", key{0, "a"}.entry())))
	f.must(f.replicate("FLUSHALL"))
	f.want("EXISTS a", "0")
	f.want(hasCheckpoint, "1")
}

func TestAFlushOfOneDatabaseLeavesTheOthersToALaterFlush(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.replicateAll("SET a 1; SELECT 1; SET b 1; FLUSHDB")
	f.want("EXISTS a", "1")
	f.replicateAll("FLUSHALL")
	f.want("EXISTS a", "0")
}

func TestACheckpointHasTheSelectedDatabase(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	stream := encodeStream("SELECT 3; SET a 1")
	units, _ := readUnits(stream)
	f.must(f.apply(t.Context(), newFeed(t.Context(), checkpoint{Position: Position{ID: "id"}}, nil), units))
	want := checkpoint{Position{"id", int64(len(stream))}, 3}
	if got := f.storedState().checkpoint(0); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestEachKeyIsEitherCopiedOrSkipped(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.SkipUnsupported = true
	for _, c := range []struct{ commands, query, reply, skipped string }{
		{"MSET a 1 LONG 2 b 3; DEL b LONG", "MGET a b", `["1",null]`, ""},
		{"SET a 1; INCR b; SETRANGE a 99999999 x; APPEND a y; INCR b", "MGET a b", `[null,"2"]`, "a"},
		{"JSON.SET a $ 1; SET b 1; RENAME a b; INCR a", "MGET a b", `["1",null]`, "b"},
		{"JSON.SET a $ 1; COPY a b; SET a 1", "MGET a b", `["1",null]`, "b"},
		{"SADD LONG x; SADD a y; SUNIONSTORE b a LONG; DEL LONG", "EXISTS a a b", "2", "b"},
		{"RPUSH a x y; LMOVE a LONG LEFT LEFT; DEL LONG", "LRANGE a 0 -1", `["y"]`, ""},
		{"SET a 1; MOVE a 16; SELECT 16; FLUSHDB", "EXISTS a", "0", ""},
	} {
		f.replicateAll("FLUSHALL;" + c.commands)
		f.want(c.query, c.reply)
		stored, err := openSkipList(t.Context(), f.target, 0)
		f.must(err)
		wanted := len(stored.lines) == 0
		if c.skipped != "" {
			wanted = len(stored.lines) == 1 && stored.has(key{0, c.skipped})
		}
		if !wanted || !maps.Equal(stored.lines, f.manifest.skipped.lines) {
			t.Errorf("%s: stored %v, and remembered %v; want %q", c.commands, stored.lines, f.manifest.skipped.lines, c.skipped)
		}
	}
}

func TestAWriteToAnUnknownDatabaseIsRefused(t *testing.T) {
	t.Parallel()
	unselected := translator{db: rdb.StreamDatabase(strings.NewReader("REDIS0009\xff"))}
	if _, err := unselected.translate(call(unselected.db, "INCR", "n"), 0); err == nil {
		t.Error("the write was accepted")
	}
}
