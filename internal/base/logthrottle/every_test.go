package logthrottle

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

// What fails is said when it begins to and when it is over; what comes and goes, once a
// minute.
func TestFailuresAreSaidSeldom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		logger := hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true})
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second+time.Millisecond)
		defer cancel()
		turn := 0
		_ = Every(ctx, logger, time.Second, "it hangs", func(context.Context) error {
			turn++
			if turn < 10 || turn%2 == 0 {
				return errors.New("no answer")
			}
			return nil
		})
		want := "[WARN]  it hangs: error=\"no answer\"\n[INFO]  resolved: it hangs\n"
		if log.String() != want {
			t.Errorf("%d turns: %s", turn, strings.TrimSpace(log.String()))
		}
	})
}

// What begins to fail again within a minute, and then goes on to, is said all the same.
func TestLastingFailureIsSaid(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		logger := hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		turn := 0
		_ = Every(ctx, logger, time.Second, "it hangs", func(context.Context) error {
			if turn++; turn == 2 {
				return nil
			}
			return errors.New("no answer")
		})
		if said := strings.Count(log.String(), "[WARN]"); said != 2 {
			t.Errorf("%d warnings, want 2: %s", said, strings.TrimSpace(log.String()))
		}
	})
}
