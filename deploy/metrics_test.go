package deploy

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/internal/base/logqueue"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/server"
)

const (
	token     = "0123456789abcdef0123456789abcdef"
	rules     = "prometheus/thunderdb.rules.yml"
	dashboard = "grafana/thunderdb.json"
)

// Each metric that the alerts and the dashboard ask for is told by a node, with the labels that
// they choose by.
func TestMetricsExist(t *testing.T) {
	t.Parallel()
	text := scrape(t, useDisk, serveRedis, useTLS, scheduleBackups, joinAnother)
	told := map[string]string{} // the labels of each metric
	for _, s := range series.FindAllStringSubmatch(text, -1) {
		told[s[1]] += s[2]
	}
	for _, file := range []string{rules, dashboard, "../docs/operate/monitor.md"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		asked := series.FindAllStringSubmatch(strings.ReplaceAll(string(text), `\"`, `"`), -1)
		if len(asked) == 0 {
			t.Errorf("%s asks for nothing", file)
		}
		for _, s := range asked {
			labels, known := told[s[1]]
			if !known {
				t.Errorf("%s asks for %s, which no node tells", file, s[1])
			}
			for _, label := range label.FindAllStringSubmatch(s[2], -1) {
				if label[1] != "job" && !strings.Contains(labels, label[1]+`="`) {
					t.Errorf("%s asks for %s by %s, which it does not have", file, s[1], label[1])
				}
			}
		}
	}
}

var (
	// series finds name{labels}, in what a node tells and in what asks for it.
	series = regexp.MustCompile(`\b((?:thunderdb|process|go)_\w+)(?:\{((?:[^"}]|"[^"]*")*)\})?`)
	label  = regexp.MustCompile(`(\w+)\s*(?:=~|!~|!=|=)\s*"`)
)

// scrape returns the metrics of a node that has had clients of all kinds. It is a single memory node, unless
// the options change that.
func scrape(t *testing.T, options ...func(*testing.T, *server.Config)) string {
	cfg := server.Config{Name: "n1", Token: token, Metrics: logqueue.Metrics()} // thunderdb serve adds these metrics.
	for _, option := range options {
		option(t, &cfg)
	}
	node := startNode(t, cfg)
	if cfg.Listen.Redis != "" {
		redis, err := net.Dial("tcp", node.RedisAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer redis.Close()
		fmt.Fprint(redis, "AUTH "+token+"\r\nSET k v\r\nNONSENSE\r\n")
		for replies := bufio.NewScanner(redis); replies.Scan() && !strings.HasPrefix(replies.Text(), "-ERR"); {
		}
	}
	web := "http://" + node.HTTPAddr()
	get(t, web+"/v1/whoami")
	return get(t, web+"/metrics")
}

func startNode(t *testing.T, cfg server.Config) *server.Server {
	cfg.Store.URL = cmp.Or(cfg.Store.URL, "memory")
	node, err := server.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- node.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	if err := node.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return node
}

func useDisk(t *testing.T, cfg *server.Config) { cfg.Store.URL = "disk:" + t.TempDir() }

func serveRedis(_ *testing.T, cfg *server.Config) { cfg.Listen.Redis = "127.0.0.1:0" }

func useTLS(t *testing.T, cfg *server.Config) {
	dir := tlsconn.CertDir(t.TempDir())
	if err := errors.Join(dir.MakeCA(), dir.MakeNode("node", nil)); err != nil {
		t.Fatal(err)
	}
	files := dir.Files("node")
	cfg.TLS = server.TLS{CA: files.CA, Cert: files.Cert, Key: files.Key, Optional: true}
}

// scheduleBackups adds the metrics that thunderdb serve adds for --backup.
func scheduleBackups(_ *testing.T, cfg *server.Config) {
	all := prometheus.NewRegistry()
	all.MustRegister(cfg.Metrics, new(backup.Schedule).Metrics())
	cfg.Metrics = all
}

// joinAnother starts a first member. It must follow useTLS.
func joinAnother(t *testing.T, cfg *server.Config) {
	first := startNode(t, server.Config{Name: "n0", Token: token, TLS: cfg.TLS})
	cfg.Cluster.Join = []string{first.GossipAddr()}
}

func get(t *testing.T, url string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	var body strings.Builder
	if _, err := bufio.NewReader(r.Body).WriteTo(&body); err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", url, r.Status, err)
	}
	return body.String()
}

// Promtool reads the rules, and has each alert fire for its fault alone. It reads the dashboard's
// questions, too, once they look like rules.
func TestPromtool(t *testing.T) {
	t.Parallel()
	need(t, "promtool")
	text, err := os.ReadFile(dashboard)
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, Interval string }
		}
	}
	if err := json.Unmarshal(text, &board); err != nil {
		t.Fatal(err)
	}
	type rule struct {
		Record string            `json:"record"`
		Expr   string            `json:"expr"`
		Labels map[string]string `json:"labels"`
	}
	var asked []rule
	for _, panel := range board.Panels {
		for i, target := range panel.Targets {
			if strings.Contains(target.Expr, "$__rate_interval") && target.Interval != "$scrape" {
				t.Errorf("a rate in the panel %q lacks the interval $scrape, so it is empty with one scrape a minute", panel.Title)
			}
			asked = append(asked, rule{"asked", strings.ReplaceAll(target.Expr, "$__rate_interval", "5m"),
				map[string]string{"panel": fmt.Sprint(panel.Title, i)}})
		}
	}
	text, err = json.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": asked}}})
	if err != nil {
		t.Fatal(err)
	}
	questions := filepath.Join(t.TempDir(), "dashboard.yml") // JSON is YAML
	if err := os.WriteFile(questions, text, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"check", "config", "--syntax-only", "prometheus/prometheus.yml"},
		{"check", "rules", rules, questions},
		{"test", "rules", "prometheus/thunderdb.test.yml"},
	} {
		if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}
