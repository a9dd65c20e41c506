package ingest

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestSelectionWarnsOfRepeatedKeys(t *testing.T) {
	t.Parallel()
	const warning = `warning: 2 records replace an earlier one with the same key, such as "1"`
	for name, s := range map[string]*Selection{
		"CSV": SelectRows(strings.NewReader("id,v\n1,a\n,b\n,c\n\"1\",d\n1,e"), Layout{KeyColumn: "id"}, Dialect{}, nil),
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
	rows := "id,name,town\n" + strings.Repeat("12345,Ada Lovelace,London\n", 10000)
	key := mustParse(b, "users/{id}")
	for name, open := range map[string]func() *Selection{
		"rows": func() *Selection { return SelectRows(strings.NewReader(rows), Layout{}, Dialect{}, key) },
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
