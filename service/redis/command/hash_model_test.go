package command

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
)

// expiringKeys is a Keyspace whose entries expire.
type expiringKeys struct{ *pagedKeys }

func newExpiringKeys(limit, pageSize int) expiringKeys {
	ks := expiringKeys{newPagedKeys(limit, pageSize)}
	ks.now = 1_000_000
	return ks
}

func (k expiringKeys) Get(key []byte) *kv.Entry {
	if e := k.pagedKeys.Get(key); e != nil && e.Live(k.now) {
		return e
	}
	return nil
}

// run runs commands that are separated by semicolons, and returns the last reply. "SLEEP n" advances the
// clock, and "RECLAIM" runs that operation on the key k.
func (k expiringKeys) run(t testing.TB, lines string) (reply string) {
	t.Helper()
	for line := range strings.FieldsFuncSeq(lines, func(r rune) bool { return r == ';' }) {
		switch args := strings.Fields(line); args[0] {
		case "SLEEP":
			n, _ := strconv.ParseInt(args[1], 10, 64)
			k.now += n
		case "RECLAIM":
			reply = strings.TrimSpace(string(reclaimCommand().Run(k, [][]byte{nil, []byte("k")}).Append(nil)))
		default:
			reply = strings.Join(runLine(t, k, line), " ")
		}
	}
	return reply
}

type modelField struct {
	value   int
	expires int64
}

// hashModel is the naive form of the hash k. Each step returns a command and the reply that it must get.
type hashModel struct {
	*rand.Rand
	fields       map[string]modelField
	now, expires int64
}

func (m *hashModel) expire() {
	maps.DeleteFunc(m.fields, func(_ string, f modelField) bool {
		return f.expires != 0 && f.expires <= m.now || m.expires != 0 && m.expires <= m.now
	})
	if len(m.fields) == 0 {
		m.expires = 0
	}
}

func (m *hashModel) name() string {
	n := m.IntN(120)
	return strings.Repeat("f", []int{1, 1, 1, 1, 1, 9, 60}[n%7]) + strconv.Itoa(n)
}

func (m *hashModel) names() (names []string) {
	for range 1 + m.IntN([]int{2, 2, 8, 80}[m.IntN(4)]) {
		names = append(names, m.name())
	}
	return names
}

func (m *hashModel) time() int64 { return m.now - 2 + m.Int64N([]int64{10, 60, 400}[m.IntN(3)]) }

func (m *hashModel) oneOf(choices ...string) string { return choices[m.IntN(len(choices))] }

// each returns a command that ends with FIELDS, and applies edit to those that exist.
func (m *hashModel) each(command, missing string, edit func(*modelField) string) (line, want string) {
	names := m.names()
	want = fmt.Sprint("*", len(names))
	for _, name := range names {
		reply := missing
		if f, ok := m.fields[name]; ok && (f.expires == 0 || f.expires > m.now) {
			reply = edit(&f)
			m.fields[name] = f
		}
		want = strings.TrimSpace(want + " " + reply)
	}
	return fmt.Sprint(command, " FIELDS ", len(names), " ", strings.Join(names, " ")), want
}

func (m *hashModel) setEx() (line, want string) {
	names, at, condition := m.names(), m.time(), m.oneOf("", "", "", "FNX", "FXX")
	expiry := m.oneOf("", "KEEPTTL", fmt.Sprint("PXAT ", at), fmt.Sprint("PXAT ", at))
	line, allowed := fmt.Sprint("HSETEX k ", condition, " ", expiry, " FIELDS ", len(names)), true
	next := maps.Clone(m.fields)
	for _, name := range names {
		old, exists := m.fields[name]
		allowed = allowed && (condition == "" || exists == (condition == "FXX"))
		next[name] = modelField{m.IntN(1000), map[string]int64{"KEEP": old.expires, "PXAT": at}[expiry[:min(4, len(expiry))]]}
		line += fmt.Sprint(" ", name, " ", next[name].value)
	}
	if !allowed {
		return line, ":0"
	}
	m.fields = next
	return line, ":1"
}

func (m *hashModel) step() (line, want string) {
	name, at, integer := m.name(), m.time(), func(yes bool) string { return map[bool]string{false: ":0", true: ":1"}[yes] }
	old, exists := m.fields[name]
	switch m.IntN(16) {
	case 0:
		m.fields[name] = modelField{value: 7}
		return "HSET k " + name + " 7", integer(!exists)
	case 1:
		if !exists {
			m.fields[name] = modelField{value: 8}
		}
		return "HSETNX k " + name + " 8", integer(!exists)
	case 2:
		m.fields[name] = modelField{old.value + 1, old.expires}
		if m.IntN(2) == 0 {
			return "HINCRBYFLOAT k " + name + " 1", fmt.Sprint(old.value + 1)
		}
		return "HINCRBY k " + name + " 1", fmt.Sprint(":", old.value+1)
	case 3:
		names, before := m.names(), len(m.fields)
		maps.DeleteFunc(m.fields, func(name string, _ modelField) bool { return slices.Contains(names, name) })
		return "HDEL k " + strings.Join(names, " "), fmt.Sprint(":", before-len(m.fields))
	case 4, 5, 6:
		condition := m.oneOf("", "NX", "XX", "GT", "LT")
		return m.each(fmt.Sprint("HPEXPIREAT k ", at, " ", condition), ":-2", func(f *modelField) string {
			current := map[bool]int64{false: f.expires, true: math.MaxInt64}[f.expires == 0]
			if !map[string]bool{"": true, "NX": f.expires == 0, "XX": f.expires != 0, "GT": at > current, "LT": at < current}[condition] {
				return ":0"
			}
			f.expires = at
			return map[bool]string{false: ":1", true: ":2"}[at <= m.now]
		})
	case 7:
		return m.each("HPERSIST k", ":-2", func(f *modelField) string {
			reply := map[bool]string{false: ":1", true: ":-1"}[f.expires == 0]
			f.expires = 0
			return reply
		})
	case 8, 9:
		command := m.oneOf("HGETDEL k", "HGETEX k", "HGETEX k PERSIST", fmt.Sprint("HGETEX k PXAT ", at))
		return m.each(command, "", func(f *modelField) string {
			f.expires = map[string]int64{"HGETDEL k": 1, "HGETEX k": f.expires, fmt.Sprint("HGETEX k PXAT ", at): at}[command]
			return strconv.Itoa(f.value)
		})
	case 10:
		if had := m.expires != 0; m.IntN(2) == 0 {
			m.expires = 0
			return "PERSIST k", integer(had)
		}
		m.expires = at + 50
		return fmt.Sprint("PEXPIREAT k ", m.expires), integer(len(m.fields) > 0)
	case 11:
		if len(m.fields) > 0 {
			return "COPY k c; DEL k; RENAME c k", "+OK"
		}
	}
	return m.setEx()
}

// check compares the replies of all reads with the model.
func (m *hashModel) check(t *testing.T, ks expiringKeys) error {
	var pairs []string
	for name, f := range m.fields {
		pairs = append(pairs, fmt.Sprint(name, " ", f.value))
	}
	slices.Sort(pairs)
	sorted := func(reply []string) (pairs []string) {
		for pair := range slices.Chunk(reply, 2) {
			pairs = append(pairs, strings.Join(pair, " "))
		}
		return slices.Sorted(slices.Values(pairs))
	}
	var scanned []string
	for cursor := ""; cursor != "0"; {
		page := runLine(t, ks, "HSCAN k 0"+cursor+" COUNT 20")
		cursor, scanned = page[1], append(scanned, page[3:]...)
	}
	if all := sorted(runLine(t, ks, "HGETALL k")[1:]); !slices.Equal(all, pairs) || !slices.Equal(sorted(scanned), pairs) {
		return fmt.Errorf("HGETALL returns %q and HSCAN %q, want %q", all, scanned, pairs)
	}
	count := m.IntN(len(pairs) + 1)
	drawn := slices.Compact(sorted(runLine(t, ks, fmt.Sprint("HRANDFIELD k ", count, " WITHVALUES"))[1:]))
	if len(drawn) != count || slices.ContainsFunc(drawn, func(pair string) bool { return !slices.Contains(pairs, pair) }) {
		return fmt.Errorf("HRANDFIELD %d returns %q of %q", count, drawn, pairs)
	}
	orNone := func(at int64) string { return fmt.Sprint(":", map[bool]int64{false: at, true: -1}[at == 0]) }
	line, times := m.each("HPEXPIRETIME k", ":-2", func(f *modelField) string { return orNone(f.expires) })
	name := m.name()
	_, exists := m.fields[name]
	for line, want := range map[string]string{
		line:                times,
		"HLEN k":            fmt.Sprint(":", len(pairs)),
		"HEXISTS k " + name: map[bool]string{false: ":0", true: ":1"}[exists],
		"EXISTS k":          fmt.Sprint(":", min(1, len(pairs))),
		"PEXPIRETIME k":     map[bool]string{false: orNone(m.expires), true: ":-2"}[len(pairs) == 0],
	} {
		if got := ks.run(t, line); got != want {
			return fmt.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	anyTTL := slices.ContainsFunc(slices.Collect(maps.Values(m.fields)), func(f modelField) bool { return f.expires != 0 })
	if e := ks.Get([]byte("k")); e != nil && !anyTTL && collection.HasFieldTTLs(e) && collection.FirstFieldExpiry(e) > m.now {
		return fmt.Errorf("no field has a TTL, but the stored hash is %q", e.Value)
	}
	return nil
}

func TestFieldExpiryMatchesModel(t *testing.T) {
	t.Parallel()
	for seed, limit := range []int{math.MaxInt, 900, 100} {
		t.Run(fmt.Sprint("inline up to ", limit), func(t *testing.T) {
			t.Parallel()
			ks := newExpiringKeys(limit, 128)
			m := &hashModel{Rand: rand.New(rand.NewPCG(uint64(seed), 36)), fields: map[string]modelField{}, now: ks.now}
			hidden := 0 // steps with expired fields in pages
			for step := range 1500 {
				line, want := m.step()
				if got := ks.run(t, line); got != want {
					t.Fatalf("step %d, %s: got %q, want %q", step, line, got, want)
				}
				m.expire()
				switch m.IntN(30) {
				case 0:
					ks.run(t, "RECLAIM")
				case 1:
					if len(m.fields) > 0 {
						restore(ks, [][]byte{nil, []byte("k"), fmt.Append(nil, m.expires), dumped(ks), []byte("REPLACE"), []byte("ABSTTL")})
					}
				}
				m.now += m.Int64N([]int64{1, 4, 4, 4, 40, 40, 40, 500}[m.IntN(8)])
				ks.now = m.now
				m.expire()
				if err := m.check(t, ks); err != nil {
					t.Fatalf("step %d, after %s: %v", step, line, err)
				}
				ks.pages.Sweep(ks.tree("k"))
				if ks.tree("k") != 0 {
					if at := collection.FirstFieldExpiry(ks.entries["k"]); at != 0 && at <= m.now {
						hidden++
					}
				}
			}
			if limit != math.MaxInt && hidden < 100 {
				t.Errorf("only %d steps had expired fields in pages", hidden)
			}
		})
	}
}
