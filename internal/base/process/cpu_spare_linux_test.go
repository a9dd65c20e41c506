package process

import (
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

func TestSpareTimeCountsOnlyTheAllowedCPUs(t *testing.T) {
	t.Parallel()
	cpus := map[int64]procfs.CPUStat{
		0: {Idle: 1000},
		1: {Idle: 1, Iowait: 2, Nice: 4, User: 100, System: 100, Steal: 100},
		2: {Idle: 8},
	}
	var allowed unix.CPUSet
	allowed.Set(1)
	allowed.Set(2)
	if got := spareTime(cpus, &allowed); got != 15*time.Second {
		t.Errorf("got %v, want 15s", got)
	}
}
