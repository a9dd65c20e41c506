package main

import (
	"cmp"
	"fmt"
	"log"
	"slices"
	"strings"
)

// rateUnit is the only unit in which a higher result is better.
const rateUnit = "thousands/s"

// turn is one measurement of one side. Its costs are per operation.
type turn struct {
	result, micros, written, allocations float64
}

func newTurn(result float64, used expense, operations float64) turn {
	return turn{result, used.CPU * 1e6 / operations, used.DiskWritten / operations, used.Allocations / operations}
}

func resultsOf(turns []turn) samples { return each(turns, func(t turn) float64 { return t.result }) }

// releaseRow is one quantity, measured on all sides.
type releaseRow struct {
	name, unit string
	turns      [][]turn // by side and round
}

func (row *releaseRow) add(side int, t turn) {
	for len(row.turns) <= side {
		row.turns = append(row.turns, nil)
	}
	row.turns[side] = append(row.turns[side], t)
}

// cells compares this build with another side.
func (row *releaseRow) cells(side int, name string) []string {
	ours := resultsOf(row.turns[0])
	theirs := resultsOf(row.turns[side])
	cost := func(of func(turn) float64) string { return costCell(each(row.turns[0], of), each(row.turns[side], of)) }
	return []string{
		row.unit, threeDigits(ours.median()), name, threeDigits(theirs.median()), ratioCell(ours, theirs),
		cost(func(t turn) float64 { return t.micros }),
		cost(func(t turn) float64 { return t.written }),
		cost(func(t turn) float64 { return t.allocations }),
	}
}

// print prints each row beside the best earlier build and beside etcd, and logs the other builds.
func (r *release) print(rows ...releaseRow) {
	if r.text.Len() == 0 {
		r.table("", "", "unit", "result", "beside", "its result", "ratio", "CPU in µs (ratio)", "bytes written (ratio)", "allocations (ratio)")
	}
	for _, row := range rows {
		earlier := turnOrder(0, len(r.builds))[1:]
		slices.SortFunc(earlier, func(a, b int) int {
			return cmp.Compare(resultsOf(row.turns[a]).median(), resultsOf(row.turns[b]).median())
		})
		if row.unit == rateUnit {
			slices.Reverse(earlier)
		}
		for _, side := range earlier[1:] {
			log.Printf("%s | %s", row.name, strings.Join(row.cells(side, buildName(r.builds[side])), " | "))
		}
		best := earlier[0]
		r.row(row.name, row.cells(best, buildName(r.builds[best]))...)
		if peer := len(r.builds); peer < len(row.turns) {
			r.row(row.name, row.cells(peer, "etcd "+r.peers[0].version)...)
		}
	}
}

func ratioCell(ours, theirs samples) string {
	switch {
	case slices.Contains(theirs, 0):
		return "–"
	case len(ours) == 1:
		return fmt.Sprintf("%.2f", ours[0]/theirs[0])
	default:
		return ours.over(theirs).ratio()
	}
}

func costCell(ours, theirs samples) string {
	switch {
	case ours.sum() == 0:
		return "–"
	case slices.Contains(theirs, 0):
		return threeDigits(ours.median())
	default:
		return fmt.Sprintf("%s (%.2f)", threeDigits(ours.median()), ours.over(theirs).median())
	}
}

func threeDigits(v float64) string {
	switch {
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.0f", v)
	}
}
