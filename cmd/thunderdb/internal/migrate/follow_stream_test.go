package migrate

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

// encodeStream encodes commands that are separated by semicolons.
func encodeStream(commands string) string {
	var out strings.Builder
	for line := range strings.SplitSeq(commands, ";") {
		args := strings.Fields(line)
		fmt.Fprintf(&out, "*%d\r\n", len(args))
		for _, arg := range args {
			fmt.Fprintf(&out, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	return out.String()
}

// readUnits reads a stream that has arrived at millisecond 1000, and excludes database 9.
func readUnits(data string) ([]unit, error) {
	return readBatch(&streamReader{
		translator: translator{includes: func(db int) bool { return db != 9 }},
		in:         bufio.NewReader(strings.NewReader(data)),
		arrival:    func() time.Time { return time.UnixMilli(1000) },
	}, func() bool { return true })
}

func TestTranslatesTheCommandsOfEachVersion(t *testing.T) {
	t.Parallel()
	const heldFields = "; HSET thunderdb:import held-fields 1"
	for in, want := range map[string]string{
		"PING; REPLCONF GETACK *; PUBLISH c m; SCRIPT LOAD x; FUNCTION FLUSH": "",

		"set k v nx ex 2":                             "SET k v PXAT 3000",
		"SET k v PXAT 5 IFEQ EX GET":                  "SET k v PXAT 5",
		"SET k v KEEPTTL":                             "SET k v KEEPTTL",
		"SETEX k 2 v; PSETEX k 2 v":                   "SET k v PXAT 3000; SET k v PXAT 1002",
		"EXPIRE k 2; EXPIREAT k 2":                    "PEXPIREAT k 3000; PEXPIREAT k 2000",
		"PEXPIREAT k 5 GT":                            "PEXPIREAT k 5",
		"RESTORE k 5 x ABSTTL":                        "RESTORE k 0 x REPLACE; PEXPIREAT k 5",
		"RESTORE k 5 x":                               "RESTORE k 0 x REPLACE; PEXPIREAT k 1005",
		"HPEXPIREAT k 5 FIELDS 1 f":                   "HPEXPIREAT k 50000000000005 FIELDS 1 f" + heldFields,
		"HSETEX k PX 5 FIELDS 1 f v":                  "HSETEX k PXAT 50000000001005 FIELDS 1 f v" + heldFields,
		"HSETEX k FIELDS 1 EX 1":                      "HSETEX k FIELDS 1 EX 1",
		"XTRIM k MINID = 5 LIMIT 9":                   "XTRIM k MINID = 5",
		"XADD k MAXLEN 5 1-1 LIMIT 9":                 "XADD k MAXLEN 5 1-1 LIMIT 9",
		"RENAME a b":                                  "RENAME a b; hold b",
		"MOVE a 9; COPY a b DB 9":                     "DEL a",
		"SELECT 9; JSON.SET k $ 1":                    "",
		"MULTI; INCR a; EXEC; MULTI; INCR unfinished": "INCR a",
	} {
		units, err := readUnits(encodeStream(in))
		var lines []string
		for _, u := range units {
			for _, o := range u.ops {
				if o.expiryArg != 0 {
					o.args[o.expiryArg] = itoa(o.expires)
				}
				lines = append(lines, strings.Join(o.args, " "))
			}
		}
		if got := strings.Join(lines, "; "); got != want || !errors.Is(err, io.EOF) {
			t.Errorf("%s: got %q, %v; want %q", in, got, err, want)
		}
	}
}

func TestRejectsATransactionWithACommandThatCannotBeApplied(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"JSON.SET k $ secret":              `"JSON.SET k" in db 0: ThunderDB does not support`,
		"FUNCTION LOAD x":                  `"FUNCTION LOAD"`,
		"EVAL x 0":                         "lua-replicate-commands",
		"SELECT 16; INCR k":                "in db 16: ThunderDB has only",
		"SELECT 9; MOVE k 0":               "the URL excludes",
		"DEL a thunderdb:import":           "reserved",
		"SETEX k":                          "wrong number of arguments",
		"DEL " + strings.Repeat("k", 1025): "a key must have 1 to 1024 bytes",
	} {
		units, err := readUnits(encodeStream("MULTI; INCR a;" + in + "; EXEC"))
		if len(units) > 0 || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %d units and %v; want %q", in, len(units), err, want)
		}
	}
}

func TestSplitRepeatsOptionsAndKeepsPairs(t *testing.T) {
	t.Parallel()
	parts := split(call(0, append([]string{"ZADD", "k", "gt"}, slices.Repeat([]string{"1", "m"}, maxCallArgs/2+1)...)...))
	if len(parts) != 2 || strings.Join(parts[1].args, " ") != "ZADD k gt 1 m" {
		t.Errorf("got %d parts, the last with %d arguments", len(parts), len(parts[len(parts)-1].args))
	}
}

func TestSpoolKeepsOrderAndFreesSegments(t *testing.T) {
	t.Parallel()
	s := newSpool(40)
	defer s.close()
	for _, count := range []int{1, 10, 2, 7} {
		for i := range count {
			if err := s.push(frame{[]byte(itoa(i)), time.UnixMilli(int64(i))}); err != nil {
				t.Fatal(err)
			}
		}
		for i := range count {
			if f, err := s.pop(t.Context()); string(f.data) != itoa(i) || f.arrived.UnixMilli() != int64(i) {
				t.Fatalf("frame %d is %v: %v", i, f, err)
			}
		}
		if !s.empty() || len(s.segments) > 1 {
			t.Fatalf("%d segments are left", len(s.segments))
		}
	}
}

func FuzzStream(f *testing.F) {
	for _, seed := range []string{
		"MULTI; SET k v EX 1; COPY a b DB 1; EXEC", "XADD k MAXLEN = 1 LIMIT 1 1 f v", "RESTORE k 1 x; SORT k STORE l",
		"HSETEX k EX 1 FIELDS 1 f v; ZUNIONSTORE a 1 b; XGROUP CREATE k g 0", "*1\r\n$99999999999\r\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, data := range []string{text, encodeStream(text)} {
			units, _ := readUnits(data)
			for _, u := range units {
				if !strings.HasSuffix(data[:u.offset], "\r\n") {
					t.Errorf("offset %d is not the end of a command", u.offset)
				}
			}
		}
	})
}
