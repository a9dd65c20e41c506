package recent

// A window must reach back to the oldest difference, but not into a bulk load before it. Nobody knows when these were:
//
//  1. The first attempt lists nothing. Most differences are writes in flight, which have arrived by then.
//  2. The second covers the last moment, for keys that are written all the time.
//  3. The third reaches as far back as other partitions had to, because an outage affects them all.
//  4. After that the window grows in ever larger steps.
//  5. A window with more entries than the limit is abandoned early, and the search bisects. The limit
//     doubles if narrower windows come close to it.
//  6. The search ends when it has cost about as much as a walk.

// Times are in milliseconds.
const (
	firstStep = 250
	minStep   = 4
	maxAge    = 24 * 60 * 60 * 1000

	stepGrowth  = 4
	firstLimit  = 8
	maxAttempts = 64
)

// reach is a window that has explained the differences of a partition. The zero value is none.
type reach struct {
	age     int64
	entries int
}

// window is the search for one partition. An age counts back from the start of the comparison.
type window struct {
	// age and limit describe the next attempt.
	age   int64
	limit int

	// tooNarrow is the highest age that has left differences unexplained, and tooFew counts its entries.
	tooNarrow int64
	tooFew    int
	// crowded is the lowest age that has overflowed, or 0, and crowdedLimit was the limit then.
	crowded      int64
	crowdedLimit int

	hint     reach
	budget   int // It counts down the entries that may be read.
	attempts int
}

// advance chooses the next attempt after one that has failed. It returns false if there is none.
func (w *window) advance(last listing) bool {
	w.attempts++
	w.budget -= last.Read
	switch {
	case w.budget <= 0 || w.attempts >= maxAttempts:
		return false
	case w.limit == 0:
		w.age = firstStep
		w.limit = firstLimit
	case last.Overflow:
		w.narrow()
	case last.Exhausted || w.age >= maxAge:
		return false
	default:
		w.widen(last.Read)
	}
	return true
}

func (w *window) narrow() {
	if w.tooNarrow > 0 && w.age-w.tooNarrow > minStep {
		w.crowded = w.age
		w.crowdedLimit = w.limit
		w.age = (w.tooNarrow + w.crowded) / 2
		if w.limit > 2*w.tooFew { // There is room for more of the missed writes.
			return
		}
	}
	w.limit = min(2*w.limit, maxKeys)
}

func (w *window) widen(read int) {
	step := max(minStep, w.age-w.tooNarrow)
	w.tooNarrow = w.age
	w.tooFew = read
	// If this window nearly reached the old limit, the overflow is no sign of a bulk load.
	loadAhead := w.crowded-w.age > minStep && 2*read < w.crowdedLimit
	if loadAhead {
		w.age = (w.age + w.crowded) / 2
		return
	}
	switch {
	case w.age < w.hint.age && w.crowded == 0:
		w.age = w.hint.age
		w.limit = min(max(w.limit, 2*w.hint.entries), maxKeys)
	case w.age == w.hint.age: // It is likely to be close.
		w.age += max(minStep, w.age/64)
	default:
		w.age += stepGrowth * step
	}
	w.crowded = 0
}
