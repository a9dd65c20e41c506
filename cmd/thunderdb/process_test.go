package main

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestFinalErrorOfANodeWaitsOnlyBrieflyForABlockedLog(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"serve", "--weight", "0"}, {"demo", "--nodes", "0"}} {
		synctest.Test(t, func(t *testing.T) {
			unread, blocked := io.Pipe()
			defer unread.Close()
			began := time.Now()
			code := run(t.Context(), args, nil, blocked, blocked)
			if waited := time.Since(began); code != exitUsage || waited != flushTimeout {
				t.Errorf("%q: exit code %d after %s, want %d after %s", args, code, waited, exitUsage, flushTimeout)
			}
		})
	}
}
