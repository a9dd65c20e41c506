package backup

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Err returns an error if the cluster's last scheduled backup failed, or if none has succeeded
// for two intervals. It does no I/O and is safe for concurrent use.
func (s *Schedule) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started.IsZero() {
		return nil
	}
	node := cmp.Or(s.state.Node, s.Node)
	age := time.Since(cmp.Or(s.state.Last, s.started))
	running := ""
	if s.step.Name != "" {
		running = fmt.Sprintf(" (%s)", s.step)
	}
	switch {
	case s.state.Error != "":
		cause, _, _ := strings.Cut(s.state.Error, "\n")
		return fmt.Errorf("scheduled backups are failing on %s: %s%s", node, strings.TrimSuffix(cause, "."), running)
	case s.leaseErr != nil:
		return fmt.Errorf("%s cannot read or renew the lease for scheduled backups: %w", s.Node, s.leaseErr)
	case age > 2*s.Every:
		return fmt.Errorf("the scheduled backup on %s is overdue: none has succeeded for %s%s", node, age.Round(time.Second), running)
	}
	return nil
}

// Metrics returns the schedule's Prometheus metrics.
func (s *Schedule) Metrics() prometheus.Collector {
	return prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		gauge := func(name, help string, value float64) {
			to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value)
		}
		var last, failing float64
		if began := s.State().Last; !began.IsZero() {
			last = float64(began.UnixMilli()) / 1000
		}
		if s.Err() != nil {
			failing = 1
		}
		gauge("thunderdb_backup_last_timestamp_seconds", "Unix start time of the cluster's last successful backup; 0 if this node knows of none.", last)
		gauge("thunderdb_backup_interval_seconds", "Configured interval between scheduled backups.", s.Every.Seconds())
		gauge("thunderdb_backup_failing", "1 if scheduled backups are failing or overdue, else 0.", failing)
		s.mu.Lock()
		step := s.step
		s.mu.Unlock()
		gauge("thunderdb_backup_progress_ratio", "Finished share of the running backup's current step; 0 if none is running.", step.Share)
		gauge("thunderdb_backup_remaining_seconds", "Estimated time left in the running backup's current step; 0 if unknown.", step.Left.Seconds())
	})
}
