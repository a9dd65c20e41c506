package witness

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// position identifies one save of a store. The zero value stands for none.
type position struct {
	era   uint64 // It rises when a loss of data is accepted.
	run   uint64 // Each process draws one at random.
	count uint64 // It counts the saves of all runs.
}

const positionBase = 36

func (p position) String() string {
	return strconv.FormatUint(p.era, positionBase) + "." + strconv.FormatUint(p.run, positionBase) + "." + strconv.FormatUint(p.count, positionBase)
}

func (p position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

func (p *position) UnmarshalText(text []byte) error {
	numbers := []*uint64{&p.era, &p.run, &p.count}
	fields := strings.Split(string(text), ".")
	if len(fields) != len(numbers) {
		return fmt.Errorf("invalid position %q", text)
	}
	for i, field := range fields {
		number, err := strconv.ParseUint(field, positionBase, 64)
		if err != nil {
			return fmt.Errorf("invalid position: %w", err)
		}
		*numbers[i] = number
	}
	return nil
}

func (p position) sameRun(other position) bool { return p.era == other.era && p.run == other.run }

// history is the positions that a store has passed through.
type history struct {
	Era uint64 `json:"era,omitempty"`
	// Floor is the last count of the runs that were trimmed.
	Floor uint64 `json:"floor,omitempty"`
	// Runs has the last position of each run, oldest first.
	Runs []position `json:"runs,omitempty"`
}

// contains returns false only if the store has certainly lost the save at p, and that loss was not accepted.
func (h *history) contains(p position) bool {
	if p.era != h.Era {
		return p.era < h.Era
	}
	reached := func(last position) bool { return last.sameRun(p) && p.count <= last.count }
	return p.count <= h.Floor || slices.ContainsFunc(h.Runs, reached)
}

// advance adds the next position of a run, and returns it.
func (h *history) advance(run uint64) position {
	next := position{era: h.Era, run: run, count: 1}
	if n := len(h.Runs); n > 0 {
		last := h.Runs[n-1]
		next.count = last.count + 1
		if last.sameRun(next) {
			h.Runs = h.Runs[:n-1]
		}
	}
	h.Runs = append(h.Runs, next)
	return next
}

// trim keeps only the newest runs.
func (h *history) trim(keep int) {
	if excess := len(h.Runs) - keep; excess > 0 {
		h.Floor = h.Runs[excess-1].count
		h.Runs = slices.Delete(h.Runs, 0, excess)
	}
}
