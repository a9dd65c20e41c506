package server

import (
	"net/http/httptest"
	"regexp"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
)

func TestDamageMetrics(t *testing.T) {
	t.Parallel()
	repaired := damage.Incident{File: "4.sst", Found: time.Unix(20, 0), Partitions: 2, Repaired: time.Unix(21, 0)}
	open := damage.Incident{File: "3.sst", Found: time.Unix(10, 0), Partitions: 4}
	setAside := damage.Incident{File: "\xff\"\n.log", Found: time.Unix(30, 0), Whole: true}
	omitted := regexp.MustCompile(`(?m)^#.*\n|^thunderdb_store_`)
	for _, test := range []struct {
		name   string
		report damage.Report
		closed int
		want   string
	}{
		{"intact", damage.Report{}, 0, `damage_open{file=""} 0
damaged_files_total 0
damaged_ratio 0
last_damage_ratio{file=""} 0
last_damage_timestamp_seconds{file=""} 0
last_scrub_timestamp_seconds 0
`},
		{"the older of two is open", damage.Report{Incidents: []damage.Incident{open, repaired}, Found: 9, Scrubbed: time.Unix(40, 0)}, 1,
			`damage_open{file="3.sst"} 1
damaged_files_total 9
damaged_ratio 0.125
last_damage_ratio{file="4.sst"} 0.25
last_damage_timestamp_seconds{file="4.sst"} 20
last_scrub_timestamp_seconds 40
`},
		{"set aside, with an odd name", damage.Report{Incidents: []damage.Incident{setAside}, Found: 1}, 0, `damage_open{file="�\"\n.log"} 1
damaged_files_total 1
damaged_ratio 1
last_damage_ratio{file="�\"\n.log"} 1
last_damage_timestamp_seconds{file="�\"\n.log"} 30
last_scrub_timestamp_seconds 0
`},
	} {
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(&damageMetrics{report: func() (damage.Report, int) { return test.report, test.closed }, partitions: 8})
		w := httptest.NewRecorder()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		if got := omitted.ReplaceAllString(w.Body.String(), ""); got != test.want {
			t.Errorf("%s: got\n%swant\n%s", test.name, got, test.want)
		}
	}
}
