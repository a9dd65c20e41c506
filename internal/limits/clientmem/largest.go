package clientmem

import "sync/atomic"

// Largest tracks the size of the largest value read recently, ignoring those up to Small. It estimates the memory
// for a read, whose real size is known only afterward.
type Largest struct{ bytes atomic.Int64 }

// Load returns the size in bytes, or 0 if all recent values were small.
func (l *Largest) Load() int64 { return l.bytes.Load() }

// Saw records the size of a value that was read.
func (l *Largest) Saw(bytes int) {
	if n := int64(bytes); n > Small && n > l.bytes.Load() {
		l.bytes.Store(n) // In a race, either size is good enough.
	}
}

// fade reduces the size by a sixteenth, so that old values are gradually forgotten.
func (l *Largest) fade() {
	if n := l.bytes.Load(); n > 0 {
		l.bytes.CompareAndSwap(n, n-max(1, n/16))
	}
}
