package server

import (
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
)

func seedOf(format client.Format, content string) Seed {
	return Seed{Open: func() (Records, error) {
		return Records{ReadCloser: io.NopCloser(strings.NewReader(content)), Format: format}, nil
	}}
}

func TestSeedKeepsItsID(t *testing.T) {
	t.Parallel()
	const want = "text/plain:f5294cc1197e49d4262b5ead010fd0186fb8c7b35ad154fb9785b27be17c1a5c"
	seed := seedOf(client.Text, "k0 é\nb 2\n")
	if got, err := seed.checksum(); got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestNoSeedLoadsAfterAFlush(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for i, content := range []string{"a 1\n", "a 1\n", "a 1\nb 2\n"} {
		result, err := s.LoadOnce(t.Context(), seedOf(client.Text, content))
		if isFirst := i == 0; err != nil || result.Skipped == isFirst || (mustCommand(t, s, "EXISTS", "a", "b") == "1") != isFirst {
			t.Errorf("load %d: %+v, %v", i, result, err)
		}
		mustCommand(t, s, "FLUSHALL")
	}
}

func TestSeedStoresTheLastRecordOfAKeyWithLargeCollections(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	large := func(key string, count int) string {
		return partLine(key, jsonList("a", 5000), 1, true) + partLine(key, jsonList("b", count-5000), 2, false)
	}
	small := func(key string) string { return `{"key":"` + key + `","value":"small"}` + "\n" }
	content := large("twice", 5001) + small("grown") + large("shrunk", 5001) + large("twice", 5002) + large("grown", 5003) + small("shrunk")
	if result, err := s.LoadOnce(t.Context(), seedOf(client.NDJSON, content)); err != nil || result.Failed != 0 {
		t.Errorf("got %+v, %v", result, err)
	}
	for _, want := range [][3]string{
		{"LLEN", "twice", "5002"}, {"LLEN", "grown", "5003"}, {"STRLEN", "shrunk", "5"},
	} {
		if got := mustCommand(t, s, want[0], want[1]); got != want[2] {
			t.Errorf("%q: got %s", want, got)
		}
	}
}

func TestSeedIsSkippedOnceTheNodeHasStoredAKey(t *testing.T) {
	t.Parallel()
	for name, commands := range map[string][][]string{
		"written": {{"SET", "other", "client"}},
		"deleted": {{"SET", "a", "client"}, {"DEL", "a"}},
		"flushed": {{"FLUSHALL"}},
	} {
		s := run(t, Config{})
		for _, command := range commands {
			mustCommand(t, s, command...)
		}
		result, err := s.LoadOnce(t.Context(), seedOf(client.Text, "a file\n"))
		if got := mustCommand(t, s, "EXISTS", "a"); !result.Skipped || err != nil || got != "0" {
			t.Errorf("%s: got %+v, %v and %s keys", name, result, err, got)
		}
	}
}

func TestCorrectedSeedLeavesNoKeyOfTheInterruptedOne(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	content := `{"key":"small","value":"v"}` + "\n" + partLine("large", jsonList("a", 5000), 1, true) + partLine("large", jsonList("b", 9), 2, false)
	pass := 0
	interrupted := Seed{Open: func() (Records, error) {
		var text io.Reader = strings.NewReader(content)
		pass++
		if pass == 3 {
			text = io.MultiReader(text, iotest.ErrReader(io.ErrClosedPipe))
		}
		return Records{ReadCloser: io.NopCloser(text), Format: client.NDJSON}, nil
	}}
	if result, err := s.LoadOnce(t.Context(), interrupted); err == nil || result.Stored != 2 {
		t.Fatalf("got %+v, %v", result, err)
	}
	if _, err := s.LoadOnce(t.Context(), seedOf(client.Text, "corrected v\n")); err != nil {
		t.Fatal(err)
	}
	if old, corrected := mustCommand(t, s, "EXISTS", "small", "large"), mustCommand(t, s, "EXISTS", "corrected"); old != "0" || corrected != "1" {
		t.Errorf("%s keys are from the interrupted load, and %s from the corrected one", old, corrected)
	}
}

func TestLogWarnsOfASkippedSeed(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex // guards log
	var log strings.Builder
	s := run(t, Config{Logger: hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu})})
	for _, content := range []string{"a 1\n", "b 2\n"} {
		if _, err := s.LoadOnce(t.Context(), seedOf(client.Text, content)); err != nil {
			t.Fatal(err)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if got := log.String(); strings.Count(got, "may lack keys of the file") != 1 {
		t.Errorf("the log is:\n%s", got)
	}
}
