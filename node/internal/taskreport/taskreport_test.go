package taskreport

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestSelectsFailures(t *testing.T) {
	t.Parallel()
	now := time.Now()
	unknown := errors.New("unknown")
	for name, test := range map[string]struct {
		err             error
		impact          task.Impact
		failing, calm   time.Duration
		reported, minor bool
	}{
		"brief":                     {err: unknown, failing: task.Grace - 1, calm: time.Hour},
		"unknown during an outage":  {err: unknown, failing: task.Grace, reported: true},
		"symptom after an outage":   {err: peer.ErrUnavailable, failing: time.Hour, calm: task.Grace - 1},
		"symptom without an outage": {err: peer.ErrUnavailable, failing: time.Hour, calm: task.Grace, reported: true},
		"full store":                {err: kv.ErrFull, failing: time.Hour, calm: time.Hour, reported: true, minor: true},
		"timeout":                   {err: errors.Join(peer.ErrUnavailable, context.DeadlineExceeded), failing: time.Hour, calm: time.Hour, reported: true, minor: true},
		"minor task":                {err: unknown, impact: task.Warns, failing: time.Hour, reported: true, minor: true},
		"own rule":                  {err: unknown, impact: task.HasOwnRule, failing: time.Hour},
	} {
		failure := task.Failure{Impact: test.impact, Since: now.Add(-test.failing), Last: now, Err: test.err}
		got := New([]task.Failure{failure}, now.Add(-test.calm), now)
		if (got != nil) != test.reported || got != nil && got.Failing[0].Minor != test.minor {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestRedact(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`send "a\"b" to n1: read "c": EIO`: `send "..." to n1: read "...": EIO`,
		`send "truncated`:                  `send "..."`,
		"dial redis://u:p@ss@host:1: EOF":  "dial redis://host:1: EOF",
		"a\x1b[2J\rb\nsecond line":         "a [2J b",
		strings.Repeat("é", 2*maxRunes):    strings.Repeat("é", maxRunes) + "...",
	} {
		if got := Redact(text); got != want || Redact(got) != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
	}
}
