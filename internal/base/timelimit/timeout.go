package timelimit

import "time"

// This file decides which requests may be served together, under the earliest of their deadlines.

// MayShare reports whether requests with the given times left may share the shortest. None of them loses
// more than an eighth of its time. A fixed tolerance would keep requests apart just when they have gathered
// behind a slow round, and so make a slow disk or link slower still.
func MayShare(shortest, longest time.Duration) bool {
	return longest-shortest <= longest/8
}

// MayShareAfter is like [MayShare] for requests that have gathered during a wait, and would otherwise be served one
// after the other. They may lose twice that wait, up to half of their time. Without this, a slow batch would spread the
// deadlines of the next, which would be split and take longer still.
func MayShareAfter(wait, shortest, longest time.Duration) bool {
	return MayShare(shortest, longest) || longest-shortest <= min(2*wait, longest/2)
}
