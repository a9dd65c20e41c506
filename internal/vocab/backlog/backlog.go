// Package backlog describes the requests that overloaded nodes cannot keep up with, for status, top and the log.
package backlog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Report describes the last few seconds of an overloaded node. It is part of the peer protocol.
type Report struct {
	// Waiting is the most requests that were queued, and Wait the longest that one had waited.
	Waiting int           `json:"waiting,omitempty"`
	Wait    time.Duration `json:"wait,omitempty"`
	// Shed is how many requests a second were refused, or dropped because their clients had left.
	Shed float64 `json:"shed,omitempty"`
}

// String returns the figures as a phrase.
func (r Report) String() string {
	var parts []string
	if r.Waiting > 0 {
		parts = append(parts, fmt.Sprintf("%s queued for up to %v", english.Plural(r.Waiting, "request", ""), r.Wait.Round(10*time.Millisecond)))
	}
	if r.Shed > 0 {
		parts = append(parts, english.Plural(int(math.Ceil(r.Shed)), "request", "")+" a second refused or abandoned")
	}
	return strings.Join(parts, ", and ")
}

// Reports holds the Report of each overloaded node, by name.
type Reports map[string]Report

// Nodes returns the sorted names.
func (all Reports) Nodes() []string { return slices.Sorted(maps.Keys(all)) }

// Describe returns one sentence about all the nodes, without a period.
func (all Reports) Describe() string {
	var total Report
	for _, name := range all.Nodes() {
		r := all[name]
		total.Waiting += r.Waiting
		total.Wait = max(total.Wait, r.Wait)
		total.Shed += r.Shed
	}
	return fmt.Sprintf("the cluster is overloaded at %s: %v", remedy.ListNames(all.Nodes()), total)
}
