package top

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// The defaults and the limits of an entry are those of Redis.
const (
	defaultSlowMicros = 10_000
	defaultSlowLen    = 128
	slowArgs          = 32
	slowArgBytes      = 128

	// MaxSlowLen keeps the log below about 20 MiB.
	MaxSlowLen = 4096
	redacted   = "(redacted)"
)

// SlowLog holds a node's most recent slow requests. It is safe for concurrent use.
type SlowLog struct {
	Micros, MaxLen atomic.Int64 // slowlog-log-slower-than and slowlog-max-len

	mu      sync.Mutex  // guards what follows
	entries []SlowEntry // oldest first, and never modified
	nextID  int64
}

// SlowEntry is a slow request.
type SlowEntry struct {
	ID    int64
	At    time.Time
	Took  time.Duration
	Times work.Times
	DB    int
	Args  []string
	client.Caller
}

func (l *SlowLog) wants(took time.Duration) bool {
	threshold := l.Micros.Load()
	return threshold >= 0 && took.Microseconds() >= threshold
}

func (l *SlowLog) add(r *Request, from client.Caller, c *Cost) {
	e := SlowEntry{At: time.Now(), Took: c.Took, Times: c.phases(), DB: int(r.DB), Caller: from}
	args := r.Args
	switch {
	case len(args) == 0:
		args = [][]byte{[]byte(r.kind().command())}
		if r.Key != nil {
			args = append(args, r.Key)
		}
	case r.Secret:
		args = [][]byte{args[0], []byte(redacted)}
	}
	for i, arg := range args {
		if i == slowArgs-1 && len(args) > slowArgs {
			e.Args = append(e.Args, fmt.Sprintf("... (%d more arguments)", len(args)-i))
			break
		}
		e.Args = append(e.Args, abbreviate(arg))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.ID = l.nextID
	l.nextID++
	l.entries = append(l.entries, e)
	l.entries = l.entries[max(0, len(l.entries)-int(l.MaxLen.Load())):]
}

func abbreviate(arg []byte) string {
	if len(arg) <= slowArgBytes {
		return string(arg)
	}
	return fmt.Sprintf("%s... (%d more bytes)", arg[:slowArgBytes], len(arg)-slowArgBytes)
}

// Newest returns up to limit entries, the newest first. Arguments contain other clients' keys and values, so
// they are left out unless withArgs is set.
func (l *SlowLog) Newest(limit int, withArgs bool) []SlowEntry {
	l.mu.Lock()
	entries := slices.Clone(l.entries[max(0, len(l.entries)-limit):])
	l.mu.Unlock()
	slices.Reverse(entries)
	for i, e := range entries {
		if !withArgs && len(e.Args) > 1 {
			entries[i].Args = []string{e.Args[0], redacted}
		}
	}
	return entries
}

// Len returns the number of entries.
func (l *SlowLog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// Reset removes all entries.
func (l *SlowLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}

func (e *SlowEntry) document() client.SlowEntry {
	doc := client.SlowEntry{ID: e.ID, Time: e.At.UTC(), DB: e.DB, Caller: e.Caller, Millis: millis(e.Took), Phases: phasesOf(e.Times)}
	for _, arg := range e.Args {
		doc.Args = append(doc.Args, asText(arg))
	}
	return doc
}

// asText writes the bytes that are not UTF-8 as \xNN.
func asText(s string) string {
	var out strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&out, `\x%02x`, s[0])
		} else {
			out.WriteString(s[:size])
		}
		s = s[size:]
	}
	return out.String()
}
