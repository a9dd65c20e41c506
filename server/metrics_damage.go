package server

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
)

// damageMetrics describes the damage to a disk store. Every metric is always present: without damage, its value is 0
// and its label "file" is empty, which Prometheus treats as absent.
type damageMetrics struct {
	// report returns the store's incidents, and how many partitions are closed. It does not wait for the disk.
	report     func() (_ damage.Report, closed int)
	partitions int
}

func newDamageMetrics(control damage.Control, partitions int) *damageMetrics {
	return &damageMetrics{
		report:     func() (damage.Report, int) { return control.Report(), len(control.Gate().Closed()) },
		partitions: partitions,
	}
}

// Describe implements [prometheus.Collector].
func (m *damageMetrics) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, to) }

// Collect implements [prometheus.Collector].
func (m *damageMetrics) Collect(to chan<- prometheus.Metric) {
	report, closed := m.report()
	var last, lastOpen damage.Incident
	setAside := false
	for _, in := range report.Incidents {
		last = in
		if in.Repaired.IsZero() {
			lastOpen = in
			setAside = setAside || in.Whole
		}
	}
	send := func(one metric, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(one.Desc, one.kind, value, labels...)
	}
	send(fileGauge("thunderdb_store_damage_open", "1 while the store has unrepaired damage, else 0. The label names the last such file."),
		oneIf(lastOpen.File != ""), fileLabel(lastOpen.File))
	send(gauge("thunderdb_store_damaged_ratio", "Share of the keys that this node does not serve because of damage; 1 if its store is set aside."),
		m.share(closed, setAside))
	send(counter("thunderdb_store_damaged_files_total", "Damaged files found since the store was created."), float64(report.Found))
	send(fileGauge("thunderdb_store_last_damage_timestamp_seconds", "Unix time at which the last damaged file was found; 0 if there was none."),
		unixSeconds(last.Found), fileLabel(last.File))
	send(fileGauge("thunderdb_store_last_damage_ratio", "Share of the keys that the last damaged file affected."),
		m.share(last.Partitions, last.Whole), fileLabel(last.File))
	send(gauge("thunderdb_store_last_scrub_timestamp_seconds", "Unix time at which the last scrub completed; 0 if none has since startup."),
		unixSeconds(report.Scrubbed))
}

func (m *damageMetrics) share(partitions int, whole bool) float64 {
	if whole {
		return 1
	}
	return float64(partitions) / float64(m.partitions)
}

// fileGauge returns a gauge with the label "file".
func fileGauge(name, help string) metric {
	return metric{prometheus.GaugeValue, prometheus.NewDesc(name, help, []string{"file"}, nil)}
}

// fileLabel returns a path as the value of a label, which must be UTF-8.
func fileLabel(path string) string { return strings.ToValidUTF8(path, "\uFFFD") }

// unixSeconds returns 0 for the zero time.
func unixSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.Unix())
}
