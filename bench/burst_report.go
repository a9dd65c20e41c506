package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A generator was not the limit if it stayed within these.
const (
	minOffered      = 0.98 // of the requests that were planned for the burst
	maxLag          = 150 * time.Millisecond
	maxGeneratorCPU = 0.9 // cores, in its busiest second
)

// shares returns the successful requests of each second, as a share of the capacity.
func (r *burstResult) shares() samples {
	return each(r.Seconds[:], func(s burstSecond) float64 { return s.Completed / r.Capacity.Rate })
}

// recovery formats the seconds after the burst from which 99 % of each second's new requests are good.
func (r *burstResult) recovery(good func(burstSecond) float64) string {
	seconds := 0
	for i, s := range r.Seconds[burstEnd:][:recoverySeconds] {
		if good(s) < 0.99*s.Due {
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
	var started, due float64
	for _, s := range r.Seconds[burstStart:burstEnd] {
		started += s.Started
		due += s.Due
	}
	return started / due
}

func (r *burstResult) generatorCPU() float64 {
	return slices.Max(each(r.Seconds[:], func(s burstSecond) float64 { return s.CPU }))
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
	case r.generatorCPU() > maxGeneratorCPU:
		return fmt.Errorf("the generator used %.2f cores", r.generatorCPU())
	}
	return nil
}

// reportBursts prints all results, and returns an error if any of them is invalid.
func reportBursts(r *report, rows []burstRow, results []burstResult) (err error) {
	r.printf("![Successful requests per second through a burst](../images/burst.svg)\n\n")
	r.images["burst.svg"] = burstChart(rows, results)
	r.table("", "", "capacity (requests/s)", "share during the burst", "seconds until no failures", "seconds until normal")
	for i, result := range results {
		r.row(rows[i].title(),
			fmt.Sprintf("%.0f | %.2f", result.Capacity.Rate, result.shares()[burstStart:burstEnd].sum()/burstSeconds),
			result.recovery(func(s burstSecond) float64 { return s.Succeeded }),
			result.recovery(func(s burstSecond) float64 { return s.Prompt }))
	}
	r.printf("\n")
	r.table("", "load generator", "node's quota (cores)", "clients at capacity", "quota used at capacity",
		"offered of planned", "lag, p99 (ms)", "peak CPU (cores)", "most in progress", "out of ports or descriptors")
	for i, result := range results {
		r.row(rows[i].title(),
			fmt.Sprintf("%.3f | %d | %.0f %%", result.Capacity.Quota, result.Capacity.Clients, 100*result.Capacity.QuotaUsed),
			fmt.Sprintf("%.1f %% | %d | %.2f", 100*result.offered(), result.Lag.Milliseconds(), result.generatorCPU()),
			fmt.Sprintf("%d | %d", result.InProgress, result.Exhausted))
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
