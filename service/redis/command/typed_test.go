package command

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

var commandsByName = sync.OnceValue(func() Index[*Command] {
	var rows []*Command
	for _, cmd := range All() {
		rows = append(rows, &cmd)
	}
	return NewIndex(rows)
})

// runLine runs a command, and returns the lines of its RESP2 reply without the bulk lengths.
func runLine(t testing.TB, ks Keyspace, line string) []string {
	t.Helper()
	args, commands := bytes.Fields([]byte(line)), commandsByName()
	cmd, err := commands.Find(args)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(cmd.Run(ks, args).AppendAs(nil, false)), "\r\n")
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || line[0] == '$' })
}

// numbered repeats text n times, with # replaced by 0 to n-1.
func numbered(text string, n int) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(" " + strings.ReplaceAll(text, "#", strconv.Itoa(i)))
	}
	return all.String()
}

// The differential test cannot check these, because Redis 7.0 lacks them or answers differently.
func TestCollectionReplies(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ setup, line, want string }{
		{"ZADD k 0.1 a 2 b", "ZREVRANK k a WITHSCORE", "*2 :1 0.1"},
		{"ZADD k 1 a", "ZRANK k b WITHSCORE", "*-1"},
		{"HSET k f v", "HSCAN k 0 NOVALUES", "*2 0 *1 f"},
		{"SADD k 10 -3 9 -20", "SMEMBERS k", "*4 -20 -3 9 10"},
		{"SADD k 1", "OBJECT ENCODING k", "intset"},
		{"SADD k a", "OBJECT ENCODING k", "listpack"},
		{"SADD k" + numbered("m#", 129), "OBJECT ENCODING k", "hashtable"},
		{"ZADD k" + numbered("# m#", 129), "OBJECT ENCODING k", "skiplist"},
		{"RPUSH k" + numbered("item#", 2000), "OBJECT ENCODING k", "quicklist"},
		{"SADD k a", "DELIFEQ k a", "-WRONGTYPE"},
		{"SADD k a", "SET k v IFEQ a", "-WRONGTYPE"},
		{"SADD k a", "SORT k BY weight:*", "-" + string(errSortKeys)},
		{"SADD k a", "SRANDMEMBER k -3", "*3 a a a"},
		{"SADD k a", "SRANDMEMBER k -9223372036854775807", "-" + string(errTooMany)},
		{"HSET k f " + strings.Repeat("v", 1<<19), "HMGET k" + numbered("f", 1000), "-" + string(errTooMany)},
	} {
		ks := &register{limit: defaultLimit}
		runLine(t, ks, test.setup)
		if got := strings.Join(runLine(t, ks, test.line), " "); !strings.HasPrefix(got, test.want) {
			t.Errorf("%.40s after %.40s: got %.200q, want %q", test.line, test.setup, got, test.want)
		}
	}
}

func TestRandomCommandsAreUniformAndRepeatable(t *testing.T) {
	t.Parallel()
	const members, runs = 10, 2000
	var full register
	runLine(t, &full, "SADD k"+numbered("m#", members))
	for _, line := range []string{"SPOP k", "SPOP k 3", "SRANDMEMBER k 8", "SRANDMEMBER k -3"} {
		counts := map[string]int{}
		for now := range int64(runs) {
			first, second := &register{entry: full.entry, now: now, limit: defaultLimit}, &register{entry: full.entry, now: now, limit: defaultLimit}
			got, again := runLine(t, first, line), runLine(t, second, line)
			if !slices.Equal(got, again) || !bytes.Equal(first.entry.Value, second.entry.Value) {
				t.Fatalf("%s: got %q, then %q", line, got, again)
			}
			last := got[len(got)-1]
			if removed := runLine(t, first, "SISMEMBER k "+last)[0] == ":0"; removed != strings.HasPrefix(line, "SPOP") {
				t.Fatalf("%s returned %s; removed: %t", line, last, removed)
			}
			counts[last]++
		}
		if len(counts) != members || slices.Min(slices.Collect(maps.Values(counts))) < runs/members*3/4 {
			t.Errorf("%s is biased: %v", line, counts)
		}
	}
}

func TestCursorReturnsEachElementOnceDespiteChanges(t *testing.T) {
	t.Parallel()
	const stable = 100
	ks, seen := &register{limit: defaultLimit}, map[string]int{}
	runLine(t, ks, "SADD k"+numbered("stable#", stable)+numbered("old#", 1000))
	changes := []string{"SADD k" + numbered("new#", 2000), "SREM k" + numbered("old#", 1000), "SREM k" + numbered("new#", 2000)}
	for cursor := "0"; ; changes = changes[1:] {
		page := runLine(t, ks, "SSCAN k "+cursor+" COUNT 200 MATCH stable*")
		for _, member := range page[3:] {
			seen[member]++
		}
		cursor = page[1]
		if cursor == "0" {
			break
		}
		runLine(t, ks, changes[0])
	}
	if len(changes) > 0 || len(seen) != stable || slices.Max(slices.Collect(maps.Values(seen))) != 1 {
		t.Errorf("with %d changes left, saw %v", len(changes), seen)
	}
}

// BenchmarkCollections measures a command's work at the coordinator, without replication.
func BenchmarkCollections(b *testing.B) {
	run := func(name, setup, line string) {
		var ks register
		runLine(b, &ks, setup)
		args := bytes.Fields([]byte(line))
		cmd := commandsByName().ByName[string(args[0])]
		b.Run(cmd.Name+"/"+name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := onRegister(nil, defaultLimit, cmd.apply)(ks.entry, args[2:], 1); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("string", "SET k 1", "incr k")
	run("string", "SET k 1", "get k")
	for _, n := range []int{10, 10_000} {
		size := strconv.Itoa(n)
		run(size, "HSET k"+numbered("field:# value:#", n), "hset k field:x v")
		run(size, "HSET k"+numbered("field:# value:#", n), fmt.Sprint("hget k field:", n/2))
		run(size, "RPUSH k"+numbered("item:#", n), "lpush k item")
		run(size, "SADD k"+numbered("member:#", n), "sadd k member:x")
		run(size, "ZADD k"+numbered("# player:#", n), fmt.Sprint("zadd k ", n/3, " player:", n/2))
		run(size, "PFADD k"+numbered("user:#", n), "pfadd k user:x")
	}
}
