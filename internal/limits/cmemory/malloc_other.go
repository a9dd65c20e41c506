//go:build !linux || !cgo || race

package cmemory

// enabled is also false under the race detector, whose own memory would take the whole limit.
const enabled = false

func mapFrom(int64) {}

func resident() int64 { return 0 }
