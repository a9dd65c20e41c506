package deploy

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

const chartDir = "helm/thunderdb"

// chartDigests identifies the templates and values of each version of the chart. Helm repositories and Flux ignore
// changes within a version, so add a row for a new version, and never edit one.
var chartDigests = map[string]string{
	"0.2.0": "several", // Releases up to 0.6.0 have different charts with this version.
	"0.3.0": "fae71d9e69627857",
	"0.4.0": "dcf3b62ba0fc37d6",
	"0.4.1": "0654cd15cc1fb7f1",
	"0.5.0": "fb16ef4800d84b47",
}

func chartDigest(t *testing.T) string {
	t.Helper()
	sum := sha256.New()
	err := fs.WalkDir(os.DirFS(chartDir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if strings.HasPrefix(path, "templates/") || strings.HasPrefix(path, "values.") {
			fmt.Fprintf(sum, "%q %q\n", path, strings.ReplaceAll(readFile(t, chartDir+"/"+path), "\r\n", "\n"))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

func TestChartVersionChangesWithItsTemplates(t *testing.T) {
	t.Parallel()
	version := regexp.MustCompile(`(?m)^version: (\S+)`).FindStringSubmatch(readFile(t, chartDir+"/Chart.yaml"))
	if version == nil {
		t.Fatal("Chart.yaml has no version")
	}
	if got := chartDigest(t); got != chartDigests[version[1]] {
		t.Errorf("this is not chart %s: put a new version into Chart.yaml, and add it to chartDigests with %q", version[1], got)
	}
}
