package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// samples are repeated measurements of one quantity.
type samples []float64

func (s samples) quantile(q float64) float64 {
	return slices.Sorted(slices.Values(s))[min(len(s)-1, int(q*float64(len(s))))]
}

func (s samples) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

func (s samples) sum() (total float64) {
	for _, v := range s {
		total += v
	}
	return total
}

// over returns the ratio of each sample to the one at the same index in base.
func (s samples) over(base samples) samples {
	ratios := make(samples, len(s))
	for i := range s {
		ratios[i] = s[i] / base[i]
	}
	return ratios
}

// spread formats the median and the range.
func (s samples) spread() string {
	if len(s) == 0 {
		return "–"
	}
	digits := 0
	if s.median() < 20 {
		digits = 1
	}
	return fmt.Sprintf("%.*f (%.*f–%.*f)", digits, s.median(), digits, s.quantile(0), digits, s.quantile(1))
}

// preciseSpread is spread with three digits.
func (s samples) preciseSpread() string {
	return fmt.Sprintf("%s (%s–%s)", threeDigits(s.median()), threeDigits(s.quantile(0)), threeDigits(s.quantile(1)))
}

// ratio is spread for ratios.
func (s samples) ratio() string {
	return fmt.Sprintf("%.2f (%.2f–%.2f)", s.median(), s.quantile(0), s.quantile(1))
}

// report is the Markdown that a subcommand has printed, and its charts.
type report struct {
	text    strings.Builder
	images  map[string]string // SVG by file name
	section string            // tells apart the marked parts of one page
	commit  string            // the measured one, if the results are saved
}

func (r *report) printf(format string, args ...any) {
	fmt.Printf(format, args...)
	fmt.Fprintf(&r.text, format, args...)
}

// table starts a table, under a heading unless title is empty.
func (r *report) table(title, corner string, columns ...string) {
	if title != "" {
		r.printf("\n### %s\n\n", title)
	}
	r.row(corner, columns...)
	r.row("---", slices.Repeat([]string{"---:"}, len(columns))...)
}

func (r *report) row(name string, cells ...string) {
	r.printf("| %s | %s |\n", name, strings.Join(cells, " | "))
}

// save writes the charts, replaces the marked part of a page, and empties the report. It writes nothing if docs is empty.
func (r *report) save(docs, page string) error {
	defer r.text.Reset()
	defer clear(r.images)
	begin := "<!-- a run" + r.section + " writes from here -->\n"
	end := "<!-- to here -->\n"
	if docs == "" {
		return nil
	}
	path := filepath.Join(docs, page)
	old, err := os.ReadFile(path)
	before, rest, _ := strings.Cut(string(old), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return errors.Join(err, fmt.Errorf("%s: want the lines %q and %q", path, begin, end))
	}
	for name, svg := range r.images {
		err = errors.Join(err, os.WriteFile(filepath.Join(docs, "images", name), []byte(svg), 0o644))
	}
	text := fmt.Sprintf("\n%s\n\nMeasured on %s at commit %.8s: %d cores of %s, Linux, %s%s.\n\n",
		strings.TrimSpace(r.text.String()), time.Now().Format(time.DateOnly), r.commit, runtime.NumCPU(), cpuModel(), runtime.Version(), r.peerVersions())
	return errors.Join(err, os.WriteFile(path, []byte(before+begin+text+end+after), 0o644))
}

// peerVersions returns the end of the footer: the versions of the other systems that the results mention.
func (r *report) peerVersions() (versions string) {
	for _, peer := range []*system{redisServer("one node"), etcd()} {
		name, _, _ := strings.Cut(peer.name, ",")
		if strings.Contains(r.text.String(), name) && len(installed(peer)) > 0 {
			versions += ", " + name + " " + peer.version
		}
	}
	return versions
}

// cpuModel returns the architecture if the kernel reports no model.
func cpuModel() string {
	if fs, err := procfs.NewDefaultFS(); err == nil {
		if all, err := fs.CPUInfo(); err == nil && len(all) > 0 && all[0].ModelName != "" {
			return all[0].ModelName
		}
	}
	return runtime.GOARCH
}

// each maps a slice, such as the columns of a table to the cells of a row.
func each[T, R any](all []T, f func(T) R) (results []R) {
	for _, v := range all {
		results = append(results, f(v))
	}
	return results
}
