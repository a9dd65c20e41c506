package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/budget"
)

func TestDoubtAboutATableNamesItsChoiceInTheTermsOfTheCaller(t *testing.T) {
	t.Parallel()
	const words, spaced, repeated = "Welsh,English\nci,dog\n", "key,value\nci, dog\n", "key,value\nci,hound\nci,dog\n"
	for _, test := range []struct {
		table, cause string
		param, field string
		layout       client.CSVLayout
		want         string
	}{
		{words, "Welsh", "?header=true", "Header: true", client.CSVLayout{Header: true}, "ci=dog;"},
		{words, "Welsh", "?header=false", "NoHeader: true", client.CSVLayout{NoHeader: true}, "Welsh=English;ci=dog;"},
		{spaced, "line 2", "?trim_spaces=true", "TrimSpaces: true", client.CSVLayout{TrimSpaces: true}, "ci=dog;"},
		{spaced, "line 2", "?trim_spaces=false", "KeepSpaces: true", client.CSVLayout{KeepSpaces: true}, "ci= dog;"},
		{repeated, "line 3", "?last_wins=true", "LastWins: true", client.CSVLayout{LastWins: true}, "ci=dog;"},
	} {
		f := newFake(t)
		s := f.serve(t, Config{})
		reply := ask(s, "POST", "/v1/bulk", test.table, "Content-Type: text/csv").Body.String()
		if !strings.Contains(reply, test.cause) || !strings.Contains(reply, test.param) || storedPairs(f) != "" {
			t.Errorf("%q: got %s and the keys %q, want a refusal that names %s", test.table, reply, storedPairs(f), test.param)
		}
		ask(s, "POST", "/v1/bulk"+test.param, test.table, "Content-Type: text/csv")
		if got := storedPairs(f); got != test.want {
			t.Errorf("%q with %s: got %q, want %q", test.table, test.param, got, test.want)
		}

		f = newFake(t)
		_, err := importInto(t, f, client.Options{}, client.CSV, test.table)
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), test.cause) || !strings.Contains(err.Error(), test.field) || storedPairs(f) != "" {
			t.Errorf("%q: got %v and the keys %q, want a refusal that names %s", test.table, err, storedPairs(f), test.field)
		}
		_, err = importInto(t, f, client.Options{}, client.CSV, test.table, client.WithCSVLayout(test.layout))
		if got := storedPairs(f); err != nil || got != test.want {
			t.Errorf("%q with %s: got %q and %v, want %q", test.table, test.field, got, err, test.want)
		}
	}
}

func TestTotalsNameASkippedHeader(t *testing.T) {
	t.Parallel()
	const table, header = "id,name\n1,Ada\n2,Bob\n", `line 1 ("id", "name")`
	f := newFake(t)
	reply := ask(f.serve(t, Config{}), "POST", "/v1/bulk", table, "Content-Type: text/csv").Body.String()
	if !strings.Contains(reply, fmt.Sprintf(`"skipped_header":%q`, header)) || storedPairs(f) != "1=Ada;2=Bob;" {
		t.Errorf("got %s and the keys %q", reply, storedPairs(f))
	}
	if totals, err := importInto(t, f, client.Options{}, client.CSV, table); err != nil || totals.SkippedHeader != header {
		t.Errorf("got %+v and %v", totals, err)
	}
}

func TestClientRefusesAnArchiveAsATable(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	_, err := importInto(t, f, client.Options{}, client.CSV, "PK\x03\x04\x14\x00,a\n")
	if !errors.Is(err, client.ErrMediaType) || storedPairs(f) != "" {
		t.Errorf("got %v and the keys %q", err, storedPairs(f))
	}
}

func TestBulkRefusesAHeaderInText(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	w := ask(f.serve(t, Config{}), "POST", "/v1/bulk?header=true", "Welsh English\n", "Content-Type: text/plain")
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "text/csv") || storedPairs(f) != "" {
		t.Errorf("got %d %s and the keys %q", w.Code, w.Body, storedPairs(f))
	}
}

func storedPairs(f *fake) (pairs string) {
	for _, e := range f.Live() {
		pairs += string(e.Key) + "=" + string(e.Value) + ";"
	}
	return pairs
}

func TestTableIsImportedWithoutSpareMemory(t *testing.T) {
	t.Parallel()
	var table strings.Builder
	const rows = 10_000
	for i := range rows {
		fmt.Fprintf(&table, "%d,v\n", i)
	}
	f := newFake(t)
	s := f.serve(t, Config{Memory: budget.New(4 * streamBytes)})
	const piece = 32 << 10
	var others []*room
	for other := new(room); s.memory.TryTake(other, piece); other = new(room) {
		defer s.memory.Free(other)
		others = append(others, other)
	}
	for _, other := range others[:streamBytes/piece+4] { // This leaves enough for the upload, but not for more keys.
		s.memory.Free(other)
	}
	reply := ask(s, "POST", "/v1/bulk", table.String(), "Content-Type: text/csv").Body.String()
	if len(f.Live()) != rows || s.spareUsed.Load() != 0 {
		t.Errorf("got %s, and %d spare bytes remain in use", reply, s.spareUsed.Load())
	}
}
