package listing

// scanStack is about how many bytes of stack a scan of the disk store needs.
const scanStack = 12 << 10

// growStack makes the stack of a new goroutine large enough for a scan. That is cheap while the stack is nearly empty.
// Otherwise it would be copied several times, with dozens of frames. at must be 0: it only keeps the compiler from
// removing the array.
//
//go:noinline
func growStack(at int) byte {
	if at == 0 {
		return 0
	}
	var frame [scanStack]byte
	frame[at] = 1
	return frame[at/2]
}
