package main

import (
	"fmt"
	"image/color"
	"path/filepath"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"

	"github.com/thunderdb/thunderdb/bench/internal/page"
)

// report is what a run has found.
type report struct {
	settings
	rows []*row
	text strings.Builder
}

func (r *report) printf(format string, args ...any) { fmt.Fprintf(&r.text, format, args...) }

func (r *report) table(title string, columns ...string) {
	r.printf("\n### %s\n\n| | %s |\n| ---%s |\n", title, strings.Join(columns, " | "), strings.Repeat(" | ---:", len(columns)))
}

// write prints the figures, and puts them into the documents.
func (r *report) write() error {
	fmt.Print(r.text.String())
	for _, w := range []int{reads, writes} {
		if err := r.plot(w); err != nil {
			return err
		}
	}
	return page.Update(filepath.Join(r.docs, "benchmarks.md"), r.text.String())
}

func (r *report) versions() {
	var versions []string
	for _, row := range r.rows {
		if v := filepath.Base(row.program) + " " + row.version; !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	r.printf("Figures are medians of %d runs of %s, with minimum and maximum.\n%s.\n", r.rounds, r.each, strings.Join(versions, ", "))
}

func (r *report) requests() {
	var names []string
	for _, w := range workloads {
		names = append(names, w.name)
	}
	each := func(title string, cell func(row *row, w int) string) {
		r.table(title, names...)
		for _, row := range r.rows {
			r.printf("| %s |", row.name)
			for w := range workloads {
				r.printf(" %s |", cell(row, w))
			}
			r.printf("\n")
		}
	}
	each("Throughput (thousands of requests/s)", func(row *row, w int) string { return spread(row.rates[w], 1000) })
	r.printf("\n![Reads per second](images/reads.svg)\n![Writes per second](images/writes.svg)\n")
	each("CPU per request, all nodes (µs)", func(row *row, w int) string { return spread(row.micros[w], 1) })
}

func (r *report) loads() {
	r.table("Loading a million records", "seconds")
	for _, row := range r.rows {
		if row.loads != nil {
			r.printf("| %s | %s |\n", row.name, spread(row.loads, 1))
		}
	}
}

func (r *report) memory() {
	r.table("Resident memory, one minute after loading", "MB, empty", "MB, a million records", "bytes per record")
	for _, row := range r.rows {
		if empty, full := row.resident[0], row.resident[1]; full > 0 {
			r.printf("| %s | %d | %d | %d |\n", row.name, empty/1e6, full/1e6, (full-empty)/million)
		}
	}
}

func (r *report) latencies() {
	r.table("Write latency at a fixed rate, one run (ms)", "writes per second", "event", "p50", "p99", "max", "retries")
	for _, row := range r.rows {
		for _, l := range row.latencies {
			r.printf("| %s | %.0f (%.0f %%) | %s | %.1f | %.0f | %.0f | %d |\n",
				row.name, l.rate, 100*l.part, l.when, l.took.quantile(0.5), l.took.quantile(0.99), l.took.quantile(1), l.failed)
		}
	}
}

// spread returns the median and the range of samples, in a unit.
func spread(s samples, unit float64) string {
	if len(s) == 0 {
		return "–"
	}
	digits := 0
	if s.quantile(0.5) < 20*unit {
		digits = 1
	}
	return fmt.Sprintf("%.*f (%.*f–%.*f)", digits, s.quantile(0.5)/unit, digits, s.quantile(0)/unit, digits, s.quantile(1)/unit)
}

// plot draws the median rates of a workload as bars.
func (r *report) plot(w int) error {
	p := plot.New()
	p.X.Label.Text = "thousands of " + workloads[w].name + " per second"
	p.X.Label.TextStyle.Font.Variant, p.X.Tick.Label.Font.Variant, p.Y.Tick.Label.Font.Variant = "Sans", "Sans", "Sans"
	var names []string
	for _, row := range slices.Backward(r.rows) {
		bar, err := plotter.NewBarChart(plotter.Values{row.rates[w].quantile(0.5) / 1000}, 13)
		if err != nil {
			return err
		}
		bar.Horizontal, bar.XMin, bar.LineStyle.Width, bar.Color = true, float64(len(names)), 0, color.Gray{Y: 175}
		if row.ours() {
			bar.Color = color.RGBA{R: 37, G: 99, B: 235, A: 255}
		}
		p.Add(bar)
		names = append(names, row.name)
	}
	p.NominalY(names...)
	p.Y.Padding, p.Y.Max, p.X.Max = 12, p.Y.Max+1, 1.05*p.X.Max
	return p.Save(540, vg.Length(50+19*len(names)), filepath.Join(r.docs, "images", workloads[w].name+".svg"))
}
