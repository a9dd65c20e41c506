package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/burst"
)

// A generator was not the limit if it stayed within these.
const (
	minOffered      = 0.98 // of the requests that were planned for the burst
	maxLag          = 150 * time.Millisecond
	maxGeneratorCPU = 0.9 // cores, in its busiest second
)

// shares returns the successful requests of each second, as a share of the capacity.
func (r *burstResult) shares() samples {
	return each(r.Seconds, func(s burst.Second) float64 { return float64(s.Completed) / r.Capacity.Rate })
}

// recovery formats the seconds after the burst from which 99 % of each second's new requests succeed within one timeout.
func (r *burstResult) recovery() string {
	seconds := 0
	for i, s := range r.Seconds[burstEnd:][:recoverySeconds] {
		if float64(s.Prompt) < 0.99*float64(s.Due) {
			seconds = i + 1
		}
	}
	const latest = recoverySeconds - 2 // One good second at the end is not yet a recovery.
	if seconds > latest {
		return fmt.Sprint("over ", latest)
	}
	return fmt.Sprint(seconds)
}

// offered returns the requests that started during the burst, as a share of those that were planned.
func (r *burstResult) offered() float64 {
	peak := burst.Sum(r.Seconds[burstStart:burstEnd])
	return float64(peak.Started) / float64(peak.Due)
}

// checkGenerator returns an error if the generator may have limited the result.
func (r *burstResult) checkGenerator() error {
	switch {
	case r.Exhausted > 0:
		return fmt.Errorf("%d attempts found no port or descriptor; ulimit -Hn must be at least 20000", r.Exhausted)
	case r.offered() < minOffered:
		return fmt.Errorf("the generator offered only %.1f %% of the burst", 100*r.offered())
	case r.Lag > maxLag:
		return fmt.Errorf("the generator was %v late", r.Lag.Round(time.Millisecond))
	case r.CPU > maxGeneratorCPU:
		return fmt.Errorf("the generator used %.2f cores", r.CPU)
	}
	return nil
}

// reportBursts prints all results, and returns an error if any of them is invalid.
func reportBursts(r *report, rows []burstRow, results []burstResult) (err error) {
	r.printf("![Successful requests per second through a burst](../images/burst.svg)\n\n")
	r.images["burst.svg"] = burstChart(rows, results)
	r.table("", "", "share during the burst", "seconds until normal")
	for i, result := range results {
		share := result.shares()[burstStart:burstEnd].sum() / burst.Seconds
		r.row(rows[i].title(), fmt.Sprintf("%.2f", share), result.recovery())
		if invalid := result.checkGenerator(); invalid != nil {
			err = errors.Join(err, fmt.Errorf("%s is invalid: %w", rows[i].title(), invalid))
		}
	}
	return err
}

// burstChart has a panel for each kind of request, with a line for each way of connecting.
func burstChart(rows []burstRow, results []burstResult) string {
	const columns = 3
	colors := map[bool]string{true: blue, false: orange}
	var seconds []float64
	offered := series{color: gray}
	for second := range loadSeconds {
		seconds = append(seconds, float64(second)+0.5)
		offered.ys = append(offered.ys, plannedLoad(second))
	}
	var c chart
	names := slices.Compact(each(rows, func(row burstRow) string { return row.name }))
	for panel, name := range names {
		lines := []series{offered}
		for i, row := range rows {
			if row.name == name {
				lines = append(lines, series{colors[row.pooled], results[i].shares()})
			}
		}
		c.curve(panel%columns, panel/columns, name, "seconds", seconds, lines...)
	}
	bottom := 190*((len(names)+columns-1)/columns) + 12
	y := float64(bottom)
	c.text(20, y, 10, "start", "Requests/s, as a share of capacity:")
	c.legend(210, y, gray, "offered")
	c.legend(290, y, colors[true], "successful, pooled connections")
	c.legend(480, y, colors[false], "successful, one connection per request")
	return c.svg(240*columns, bottom+13)
}
