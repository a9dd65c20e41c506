package server

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// What a start waits for is said after a second, with the reason, and then seldom.
func TestWaitingIsTold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w := new(waiting)
		w.note(errors.New("connection refused"))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		w.logPeriodically(ctx, hclog.New(&hclog.LoggerOptions{Output: &log}), "redis://db")
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 2 || !strings.Contains(lines[0], `redis://db for=1s error="connection refused"`) {
			t.Errorf("%d lines: %s", len(lines), &log)
		}
	})
}
