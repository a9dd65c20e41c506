package httpapi

import (
	"net/http"
	"regexp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/thunderdb/thunderdb/client"
)

// A client whose token is restricted to a key prefix may see the cluster's health and load, but not the number or
// size of its keys.

func seesCounts(w http.ResponseWriter) bool { return grantOf(w).CheckAllKeys() == nil }

func hideCounts(doc *client.Cluster) {
	doc.CountsHidden = true
	doc.Hints = 0
	if c := doc.Change; c != nil {
		c.BytesToMove = 0
		c.BytesMoved = 0
	}
	for i := range doc.Members {
		m := &doc.Members[i]
		m.Keys = 0
		m.Bytes = 0
		m.Tombstones = 0
		m.Evicted = 0
		m.Repaired = 0
	}
}

// countMetric matches the names of the metrics that count or measure keys.
var countMetric = regexp.MustCompile(`^thunderdb_(.*_)?(keys|entries|records|tombstones|hints|live_bytes)(_total)?$`)

// serveMetrics returns the handler of GET /metrics.
func serveMetrics(registry *prometheus.Registry) handler {
	all := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	limited := promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := registry.Gather()
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return countMetric.MatchString(f.GetName()) }), err
	}), promhttp.HandlerOpts{})
	return func(w http.ResponseWriter, r *http.Request) error {
		if seesCounts(w) {
			all.ServeHTTP(w, r)
		} else {
			limited.ServeHTTP(w, r)
		}
		return nil
	}
}
