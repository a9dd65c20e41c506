package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// rateWindow replaces the minutes over which the dashboard and the alerts take rates.
const rateWindow = "[8s]"

// dashboard evaluates the queries of the Grafana dashboard in a real Prometheus.
type dashboard struct {
	t          *testing.T
	prometheus string
	nodes      []*node
	Panels     []dashboardPanel
}

type dashboardPanel struct {
	Title       string
	Targets     []struct{ Expr, LegendFormat string }
	FieldConfig struct{ Defaults struct{ NoValue string } }
}

// startDashboard starts the nodes as a cluster, and a Prometheus with the sample configuration and rules. It only
// shortens their times, and removes the token and TLS.
func startDashboard(t *testing.T, nodes ...*node) *dashboard {
	t.Helper()
	need(t, "prometheus")
	var targets []string
	for i, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379", "--log-level", "info")
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
		targets = append(targets, strconv.Quote(n.ip+":8080"))
	}
	dir := t.TempDir()
	copySample(t, dir, "thunderdb.rules.yml", map[string]string{`\[(5|10)m\]`: rateWindow, `for: (1|2|5|10)m`: "for: 1s"})
	copySample(t, dir, "prometheus.yml", map[string]string{
		`targets: .*`:         "targets: [" + strings.Join(targets, ", ") + "]",
		`authorization: .*`:   "",
		`scheme: .*`:          "",
		`tls_config: .*`:      "",
		`scrape_interval: .*`: "scrape_interval: 2s", // A scrape waits a second for a member that does not answer.
		`rule_files:`:         "global: {evaluation_interval: 1s}\nrule_files:",
	})
	d := &dashboard{t: t, prometheus: nodes[0].ip + ":9090", nodes: nodes}
	startUntilCleanup(t, exec.Command("prometheus", "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", d.prometheus, "--log.level", "warn"))
	if err := json.Unmarshal([]byte(read(t, "../../../deploy/grafana/thunderdb.json")), d); err != nil {
		t.Fatal(err)
	}
	awaitMembers(t, nodes, len(nodes))
	return d
}

// copySample copies a file from deploy/prometheus, and replaces the matches of regular expressions.
func copySample(t *testing.T, dir, name string, replacements map[string]string) {
	t.Helper()
	text := read(t, "../../../deploy/prometheus/"+name)
	for pattern, replacement := range replacements {
		re := regexp.MustCompile(pattern)
		if !re.MatchString(text) {
			t.Fatalf("%s lacks %s", name, pattern)
		}
		text = re.ReplaceAllString(text, replacement)
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// lines returns the present value of each line of a panel, by its legend.
func (d *dashboard) lines(p dashboardPanel) (map[string]float64, error) {
	lines := map[string]float64{}
	for _, target := range p.Targets {
		query := strings.NewReplacer("$job", "thunderdb", "[$__rate_interval]", rateWindow).Replace(target.Expr)
		r := send(http.MethodGet, "http://"+d.prometheus+"/api/v1/query?query="+url.QueryEscape(query), "")
		var answer struct {
			Data struct {
				Result []struct {
					Metric map[string]string
					Value  [2]any
				}
			}
		}
		if r.status != http.StatusOK || json.Unmarshal([]byte(r.body), &answer) != nil {
			return nil, fmt.Errorf("a query of the panel %q: %d %s", p.Title, r.status, r.body)
		}
		for _, series := range answer.Data.Result {
			value, err := strconv.ParseFloat(fmt.Sprint(series.Value[1]), 64)
			if err != nil {
				return nil, err
			}
			lines[d.legend(target.LegendFormat, series.Metric)] = value
		}
	}
	return lines, nil
}

// legend fills in a legend, with the nodes' names in place of their addresses.
func (d *dashboard) legend(format string, labels map[string]string) string {
	text := regexp.MustCompile(`{{\w+}}`).ReplaceAllStringFunc(format, func(name string) string { return labels[strings.Trim(name, "{}")] })
	for _, n := range d.nodes {
		text = strings.ReplaceAll(text, n.ip+":8080", n.name)
	}
	return strings.TrimSpace(text)
}

// awaitLine waits until a line of a panel is between low and high.
func (d *dashboard) awaitLine(title, legend string, low, high float64) {
	d.t.Helper()
	i := slices.IndexFunc(d.Panels, func(p dashboardPanel) bool { return p.Title == title })
	if i < 0 {
		d.t.Fatalf("the dashboard has no panel %q", title)
	}
	var shown float64
	awaitEvery(d.t, statusInterval, 2*time.Minute, func() error {
		lines, err := d.lines(d.Panels[i])
		if err != nil {
			return err
		}
		if value, found := lines[legend]; found && value >= low && value <= high {
			shown = value
			return nil
		}
		return fmt.Errorf("the panel %q shows %v, want %q from %v to %v", title, lines, legend, low, high)
	})
	d.t.Logf("%s: %q is %.3g", title, legend, shown)
}

// awaitAlert waits until the dashboard shows an alert, which is followed by its node's name if it has one.
func (d *dashboard) awaitAlert(alert string) {
	d.t.Helper()
	d.awaitLine("Alerts", alert, 1, 1)
}
