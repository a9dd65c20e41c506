package server

import (
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/vocab/diskstats"
	"github.com/thunderdb/thunderdb/kv"
)

func TestScrapeSucceedsWhileTheDiskFailsOrHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for fault, wait := range map[string]func(){"fails": func() {}, "hangs": func() { <-t.Context().Done() }} {
			registry := prometheus.NewRegistry()
			registry.MustRegister(diskMetrics(func() (diskstats.Report, error) {
				wait()
				return diskstats.Report{}, kv.ErrUnavailable
			}))
			if got, err := registry.Gather(); err != nil || len(got) > 0 {
				t.Errorf("while the disk %s: got %v and error %v, want neither", fault, got, err)
			}
		}
	})
}
