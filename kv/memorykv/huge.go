package memorykv

import (
	"sync"
	"unsafe"
)

// heapStep is the size and alignment, in bytes, of the regions by which the Go runtime grows its heap. It
// equals two huge pages.
const heapStep = 4 << 20

// huge asks the kernel to back slabs and tables with huge pages. With 4 KiB pages, a read in a large store
// spends as long on TLB misses as on fetching the data.
//
// The request covers a whole heapStep region, and is made when the first slab or table is allocated there.
// Memory touched before the request stays in small pages until the kernel gets around to merging them. Memory
// that the runtime later returns to the OS reverts to small pages.
type huge struct {
	mu    sync.Mutex           // guards asked
	asked map[uintptr]struct{} // start addresses of the regions already requested
}

// note requests huge pages for the heap region that contains p, a new slab or table, unless it has already done so.
func (h *huge) note(p unsafe.Pointer) {
	at := uintptr(p) &^ (heapStep - 1)
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, ok := h.asked[at]; ok {
		return
	}
	if h.asked == nil {
		h.asked = map[uintptr]struct{}{}
	}
	h.asked[at] = struct{}{}
	askHuge(at)
}
