package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The manual's recipes for metrics and profiles work on the cluster of docs/operate/deploy.md, which has TLS and tokens.
func TestDeployedClusterGivesMetricsAndProfiles(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl", "prometheus")
	nodes := newNodes(t, 3)
	dir := t.TempDir()
	deployAsDocumented(t, nodes, dir)
	prometheus := startSamplePrometheus(t, nodes, dir)
	checkProfileRecipe(t, nodes, dir)

	query := url.QueryEscape(fmt.Sprintf(`count(thunderdb_ready{job="thunderdb"} == 1) == %d`, len(nodes)))
	awaitEvery(t, statusInterval, 2*time.Minute, func() error {
		if r := send(http.MethodGet, prometheus+"/api/v1/query?query="+query, ""); strings.Contains(r.body, `"value"`) {
			return nil
		}
		return fmt.Errorf("not all nodes were scraped: %s", send(http.MethodGet, prometheus+"/api/v1/targets", "").body)
	})
}

// startSamplePrometheus follows docs/operate/monitor.md in dir, whose token file all nodes share, and returns the URL of
// Prometheus. It changes only the sample's addresses and interval.
func startSamplePrometheus(t *testing.T, nodes []*node, dir string) string {
	t.Helper()
	blocks := shellBlocks(read(t, "../../../docs/operate/monitor.md"))
	if len(blocks) != 1 {
		t.Fatalf("the page on monitoring has %d shell blocks, want 1", len(blocks))
	}
	config := t.TempDir()
	if _, err := runScript(t, dir, blocks[0]+`cp thunderdb.token certs/ca.crt "$CONFIG"`, "CONFIG="+config); err != nil {
		t.Fatal(err)
	}
	copySample(t, config, "thunderdb.rules.yml", nil)
	copySample(t, config, "prometheus.yml", map[string]string{
		`10\.0\.0\.`:          strings.TrimSuffix(nodes[0].ip, "1"),
		`scrape_interval: .*`: "scrape_interval: 2s",
	})
	address := nodes[0].ip + ":9090"
	startUntilCleanup(t, exec.Command("prometheus", "--config.file", filepath.Join(config, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(config, "data"), "--web.listen-address", address, "--log.level", "warn"))
	return "http://" + address
}

// checkProfileRecipe runs the commands of docs/operate/troubleshoot.md in dir. It only shortens the CPU profile.
func checkProfileRecipe(t *testing.T, nodes []*node, dir string) {
	t.Helper()
	_, section, _ := strings.Cut(readForNodes(t, "../../../docs/operate/troubleshoot.md", nodes), "\n## Report a bug\n")
	recipe := strings.Join(indentedLine.FindAllString(section, -1), "\n")
	if _, err := runScript(t, dir, strings.Replace(recipe, " profile;", " 'profile?seconds=1';", 1)); err != nil {
		t.Fatal(err)
	}
	const gzipMagic = "\x1f\x8b"
	for file, start := range map[string]string{"goroutine.prof": "goroutine profile:", "heap.prof": gzipMagic, "profile.prof": gzipMagic} {
		if got := read(t, filepath.Join(dir, file)); !strings.HasPrefix(got, start) {
			t.Errorf("%s starts with %.40q, want %q", file, got, start)
		}
	}
}
