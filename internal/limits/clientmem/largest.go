package clientmem

import "sync/atomic"

// Largest is the size of the largest value that was read lately, in bytes; 0 where all were small.
// How much a read takes shows only when it is there.
type Largest struct{ bytes atomic.Int64 }

// Load returns it.
func (l *Largest) Load() int64 { return l.bytes.Load() }

// Saw notes the size of a value that was read.
func (l *Largest) Saw(bytes int) {
	if n := int64(bytes); n > Small && n > l.bytes.Load() {
		l.bytes.Store(n) // where two do so at once, either will do
	}
}

// fade has what was read long ago count for less.
func (l *Largest) fade() {
	if n := l.bytes.Load(); n > 0 {
		l.bytes.CompareAndSwap(n, n-max(1, n/16))
	}
}
