package command

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// The differential test cannot check these, because Redis 7.0 lacks them. The clock starts at 1,000 s.
func TestFieldExpiryReplies(t *testing.T) {
	t.Parallel()
	const bothExpire, mismatch = "HEXPIRE k 5 FIELDS 1 a; HEXPIRE k 9 FIELDS 1 b;", "-ERR The `numfields` parameter must match the number of arguments"
	for _, test := range []struct{ lines, want string }{
		{"HPEXPIRE k 1001 FIELDS 1 a; HTTL k FIELDS 3 a b c", "*3 :2 :-1 :-2"},
		{"HEXPIRE k 2 fields 1 a; HPTTL k FIELDS 1 a", "*1 :2000"},
		{"HEXPIREAT k 1002 lt FIELDS 1 a; HPEXPIRETIME k FIELDS 1 a", "*1 :1002000"},
		{"HPEXPIREAT k 1002001 FIELDS 1 a; HEXPIRETIME k FIELDS 1 a", "*1 :1003"},
		{"HEXPIRE k 0 FIELDS 3 a a b", "*3 :2 :-2 :2"},
		{"HPEXPIREAT k 0 FIELDS 2 a b; EXISTS k", ":0"},
		{"HEXPIRE none 1 FIELDS 2 a b", "*2 :-2 :-2"},
		{"HGETEX k EX 3 FIELDS 1 a; HTTL k FIELDS 1 a", "*1 :3"},
		{"HSETEX k EXAT 1004 FXX FIELDS 1 a 1; HTTL k FIELDS 1 a", "*1 :4"},
		{"HSETEX none PX 0 FIELDS 1 a 1; EXISTS none", ":0"},
		{bothExpire + "OBJECT ENCODING k", "listpackex"},
		{bothExpire + "HPERSIST k FIELDS 2 a b; OBJECT ENCODING k", "listpack"},
		{bothExpire + "SLEEP 5000; RPUSH l k; SORT l BY nosort GET *->a GET *->b", "*2 2"},
		{bothExpire + "SLEEP 5000; HSTRLEN k a", ":0"},
		{bothExpire + "SLEEP 5000; HMGET k a b", "*2 2"},
		{bothExpire + "SLEEP 8999; TYPE k", "+hash"},
		{bothExpire + "SLEEP 9000; TYPE k", "+none"},
		// The key's own TTL is independent of those of its fields.
		{bothExpire + "TTL k", ":-1"},
		{bothExpire + "PERSIST k", ":0"},
		{bothExpire + "EXPIRE k 20 XX", ":0"},
		{bothExpire + "EXPIRE k 20 NX; EXPIRE k 15 GT; TTL k", ":20"},
		{bothExpire + "EXPIRE k 20; SLEEP 9000; EXISTS k", ":0"},
		{bothExpire + "EXPIRE k 20; HSET k c 3; SLEEP 9000; TTL k", ":11"},
		{bothExpire + "EXPIRE k 2; PERSIST k; SLEEP 9000; EXISTS k", ":0"},
		{bothExpire + "EXPIRE k 20; SLEEP 9000; HSET k c 3; TTL k", ":-1"},
		{bothExpire + "SET k v KEEPTTL; TTL k", ":-1"},
		{bothExpire + "EXPIRE k 20; SET k v KEEPTTL; TTL k", ":20"},

		{"SET k v; HEXPIRE k x FIELDS 1 a", "-" + string(errWrongType)},
		{"SET k v; HSETEX k FIELDS 1 a 1", "-" + string(errWrongType)},
		{"HEXPIRE k x FIELDS 1 a", "-ERR value is not an integer or out of range"},
		{"HEXPIRE k -1 FIELDS 1 a", "-ERR invalid expire time, must be >= 0"},
		{"HPEXPIREAT k 70368744177663 FIELDS 1 a", "*1 :1"},
		{"HPEXPIREAT k 70368744177664 FIELDS 1 a", "-ERR invalid expire time in 'hpexpireat' command"},
		{"HGETEX k EX 9223372036854775807 FIELDS 1 a", "-ERR invalid expire time in 'hgetex' command"},
		{"HEXPIRE k 1 NX XX FIELDS 1 a", "-" + string(errNoFields)},
		{"HGETEX k EX 1 FIELDS", "-" + string(errNoFields)},
		{"HEXPIRE k 1 FIELDS 0 a", "-ERR Parameter `numFields` should be greater than 0"},
		{"HEXPIRE k 1 NX FIELDS 1", mismatch},
		{"HTTL k FIELDS x a", "-" + string(errFieldCount)},
		{"HGETDEL k FIELDS 1 a b", mismatch},
		{"HSETEX k FNX FXX FIELDS 1 a 1", "-ERR Only one of FXX or FNX arguments can be specified"},
		{"HSETEX k KEEPTTL EX 1 FIELDS 1 a 1", "-ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"},
		{"HSETEX k NX FIELDS 1 a 1", "-ERR unknown argument: NX"},
		{"HSETEX k FIELDS 0 a 1", "-ERR invalid number of fields"},
		{"HSETEX k FIELDS 2 a 1 b", "-ERR wrong number of arguments for 'hsetex' command"},
		{"HSETEX k FNX EX 1 FIELDS", "-ERR wrong number of arguments for 'hsetex' command"},
	} {
		ks := newExpiringKeys(math.MaxInt, 0)
		if got := ks.run(t, "HSET k a 1 b 2;"+test.lines); got != test.want {
			t.Errorf("%s: got %q, want %q", test.lines, got, test.want)
		}
	}
}

func TestFieldExpiryUsesFewPagesOfALargeHash(t *testing.T) {
	t.Parallel()
	ks := expiringKeys{largeKeys(40_000)} // over 300 pages
	ks.run(t, "RENAME h k")
	_, before := ks.pages.Live(ks.tree("k"))
	expect := func(line, want string) {
		t.Helper()
		read, writes := map[collection.PageID]bool{}, ks.pages.Writes
		ks.pages.OnRead = func(id collection.PageID, data []byte) ([]byte, error) {
			read[id] = true
			return data, nil
		}
		if got := ks.run(t, line); !strings.HasPrefix(got, want) || len(read) > 24 || ks.pages.Writes-writes > 12 {
			t.Errorf("%s: got %.80q from %d pages with %d writes, want %q", line, got, len(read), ks.pages.Writes-writes, want)
		}
	}
	expect("HEXPIRE k 100 FIELDS 1 member:39999", "*1 :1")
	ks.run(t, "HPEXPIRE k 5 FIELDS 10000"+numbered("member:#", 10_000)+"; SLEEP 5")
	expect("HLEN k", ":30000")
	expect("HMGET k member:1 member:30000", "*2 member:30000")
	expect("HRANDFIELD k 2", "*2 member:")
	expect("HSCAN k 2000000000", "*2 200")
	expect("HSETEX k PX 50 FIELDS 1 member:2 v", ":1")
	expect("HTTL k FIELDS 2 member:39999 member:3", "*2 :100 :-2")
	expect("HGETDEL k FIELDS 1 member:2", "*1 v")
	rounds := 1
	for ; ks.run(t, "RECLAIM") == ":1"; rounds++ {
	}
	writes := ks.writes
	expect("RECLAIM", ":0")
	expect("HLEN k", ":30000")
	if _, after := ks.pages.Live(ks.tree("k")); rounds != 9_999/reclaimFields+1 || after > before*78/100 || ks.writes != writes {
		t.Errorf("%d rounds left %d of %d bytes, and another wrote %d times", rounds, after, before, ks.writes-writes)
	}
}

func TestRandomFieldsAreUniformWhileOthersAreExpired(t *testing.T) {
	t.Parallel()
	const live, draws = 4, 1000
	for _, expired := range []int{40, 2000} {
		ks, counts := newExpiringKeys(100, 128), map[string]int{}
		ks.run(t, fmt.Sprint("HSET k", numbered("live# v", live), "; HSETEX k PX 1 FIELDS ", expired, numbered("gone# v", expired), "; SLEEP 1"))
		for _, name := range runLine(t, ks, fmt.Sprint("HRANDFIELD k -", draws))[1:] {
			counts[name]++
		}
		if len(counts) != live || slices.Min(slices.Collect(maps.Values(counts))) < draws/live/2 {
			t.Errorf("with %d expired fields: %v", expired, counts)
		}
	}
}

func TestBadPageOfAHashWithTTLsWritesNothing(t *testing.T) {
	t.Parallel()
	ks, failures := newExpiringKeys(100, 128), 0
	m := &hashModel{Rand: rand.New(rand.NewPCG(1, 1)), fields: map[string]modelField{}}
	for range 1500 {
		ks.now += 3
		m.now = ks.now
		failAt, writes := ks.pages.Reads+1+m.IntN(100), ks.writes+ks.pages.Writes
		ks.pages.OnRead = func(_ collection.PageID, data []byte) ([]byte, error) {
			if ks.pages.Reads == failAt {
				return nil, errors.New("cache miss")
			}
			return data, nil
		}
		line, _ := m.step()
		if strings.Contains(line, ";") {
			line = "RECLAIM"
		}
		if got := ks.run(t, line); ks.pages.Reads >= failAt {
			failures++
			if !strings.HasSuffix(got, "cache miss") || ks.writes+ks.pages.Writes != writes {
				t.Fatalf("%s: got %q and %d writes", line, got, ks.writes+ks.pages.Writes-writes)
			}
		}
	}
	if failures < 100 {
		t.Errorf("only %d commands failed", failures)
	}
}
