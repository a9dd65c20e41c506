package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
)

func TestFailingScheduleIsReportedAndTakenOver(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	schedule := func(node string, to Target) *Schedule {
		return &Schedule{
			Target: to, Every: time.Hour, Node: node, Logger: hclog.NewNullLogger(), started: time.Now(),
			Connect: func() (*client.Client, error) { return db, nil },
		}
	}
	renew := func(s *Schedule, want bool) {
		t.Helper()
		if held, err := s.renew(t.Context()); err != nil || held != want {
			t.Fatalf("%s holds the lease: %t, want %t: %v", s.Node, held, want, err)
		}
	}
	broken, healthy := schedule("n1", full{at, manifestName}), schedule("n2", at)
	renew(broken, true)
	broken.work(t.Context())
	renew(broken, true)
	renew(healthy, false)
	renew(healthy, false)
	if err := healthy.Err(); err == nil || !strings.Contains(err.Error(), "failing on n1") {
		t.Errorf("n2 reports %v", err)
	}

	healthy.holderOK = time.Now().Add(-2 * takeOverAfter)
	broken.running.Store(true)
	renew(broken, true)
	renew(healthy, false)
	broken.running.Store(false)
	renew(broken, true)
	renew(healthy, true)
	renew(broken, false)
	healthy.work(t.Context())
	renew(healthy, true)
	renew(broken, false)
	must(t, broken.Err())
	newest(t, at)
}

func TestOverdueSchedule(t *testing.T) {
	t.Parallel()
	recent, old := time.Now().Add(-90*time.Minute), time.Now().Add(-3*time.Hour)
	for name, c := range map[string]struct {
		started, last time.Time
		overdue       bool
	}{
		"first backup in progress": {recent, time.Time{}, false},
		"first backup hangs":       {old, time.Time{}, true},
		"on time":                  {old, recent, false},
		"late despite a restart":   {recent, old, true},
	} {
		s := Schedule{Every: time.Hour, started: c.started, state: State{Last: c.last}}
		if err := s.Err(); (err != nil) != c.overdue {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLeaseSharesProgressAndItsLossStopsTheBackup(t *testing.T) {
	t.Parallel()
	db := startNode(t)
	renewed := func(s *Schedule) *Schedule {
		s.Logger = hclog.NewNullLogger()
		s.Connect = func() (*client.Client, error) { return db, nil }
		_, err := s.renew(t.Context())
		must(t, err)
		return s
	}
	holder := renewed(&Schedule{Node: "n1"})
	working, finish := holder.startWork(t.Context())
	defer finish()
	holder.tracker.Start(stepFull, 2, 5)
	renewed(holder)
	other := renewed(&Schedule{Node: "n2", Every: time.Hour, started: time.Now().Add(-3 * time.Hour)})
	if err := other.Err(); err == nil || !strings.Contains(err.Error(), stepFull+": 40%") {
		t.Errorf("n2 reports %v", err)
	}
	must(t, working.Err())
	must(t, db.Delete(t.Context(), LeaseKey))
	renewed(other)
	renewed(holder)
	if working.Err() == nil {
		t.Error("n1 continues without the lease")
	}
}
