package ingest

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
)

// readSelection returns a line for each record and rejection, in the order of their positions, and then the warnings.
func readSelection(s *Selection) (string, error) {
	rejected := map[int]error{}
	var got, warnings []string
	s.Reject = func(position int64, err error) { rejected[int(position)] = err }
	s.Warn = func(message string) { warnings = append(warnings, "warning: "+message) }
	out, err := io.ReadAll(s)
	for i, line := range strings.Split(string(out), "\n") {
		var record struct {
			Key, Value  string
			ContentType string `json:"content_type"`
		}
		switch {
		case rejected[i+1] != nil && line == "":
			got = append(got, fmt.Sprintf("%d! %v", i+1, rejected[i+1]))
		case line == "":
		case json.Unmarshal([]byte(line), &record) != nil:
			panic("invalid record " + line)
		default:
			got = append(got, strings.TrimSpace(fmt.Sprintf("%d: %s=%s %s", i+1, record.Key, record.Value, record.ContentType)))
		}
	}
	return strings.Join(append(got, warnings...), "\n"), err
}

func TestSelectionWarnsOfRepeatedKeys(t *testing.T) {
	t.Parallel()
	const warning = `warning: 2 records replace an earlier one with the same key, such as "1"`
	for name, s := range map[string]*Selection{
		"JSON":      selectObjects(`[{"id":1},{"id":2},{"id":"\u0031"},{"id":"2"},{},{}]`, "", Fields{Key: Column("id")}),
		"truncated": selectObjects(`[{"id":1},{"id":1},{"id":1},`, "", Fields{Key: Column("id")}),
		"CSV":       SelectRows(strings.NewReader("id,v\n1,a\n,b\n,c\n\"1\",d\n1,e"), Layout{KeyColumn: "id"}, Dialect{}, nil),
	} {
		s.CountRepeats()
		if got, _ := readSelection(s); strings.Count(got, warning) != 1 {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestRepeatsBeyondTheBoundAreALowerLimit(t *testing.T) {
	t.Parallel()
	const slots = 1024
	r := newRepeats(slots)
	for i := range 20 * slots {
		r.add(fmt.Append(nil, i))
	}
	if r.warning() != "" {
		t.Errorf("distinct keys: %s", r.warning())
	}
	r.add([]byte("late"))
	r.add([]byte("late"))
	if got := r.warning(); !strings.HasPrefix(got, `at least 1 record replaces an earlier one with the same key, such as "late"`) {
		t.Errorf("a repeat after the bound: %q", got)
	}
}

func BenchmarkSelection(b *testing.B) {
	objects := strings.Repeat(`{"id":12345,"name":"Ada Lovelace","town":{"name":"London"},"born":1815}`+"\n", 10000)
	rows := "id,name,town\n" + strings.Repeat("12345,Ada Lovelace,London\n", 10000)
	key := mustParse(b, "users/{id}")
	for name, open := range map[string]func() *Selection{
		"objects": func() *Selection { return SelectObjects(strings.NewReader(objects), &Shape{}, Fields{Key: key}) },
		"rows":    func() *Selection { return SelectRows(strings.NewReader(rows), Layout{}, Dialect{}, key) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := io.Copy(io.Discard, open()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
