// Package stack prepares the stack of a new goroutine for deep calls.
package stack

// storeBytes is about how many bytes of stack a call of the disk store needs.
const storeBytes = 12 << 10

// GrowForStore makes the stack of a new goroutine large enough for a call of the disk store. That is cheap while the stack
// is nearly empty. Otherwise it would be copied with dozens of frames, which takes a third as long as a lookup.
func GrowForStore() { grow(0) }

// grow has a large frame. at must be 0: it only keeps the compiler from removing the array.
//
//go:noinline
func grow(at int) byte {
	if at == 0 {
		return 0
	}
	var frame [storeBytes]byte
	frame[at] = 1
	return frame[at/2]
}
