package origin

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
)

// An executor only announces a large answer. The origin takes the memory for it, and then asks for one part after
// another. All methods in this file need the client's mutex.

// download is a large answer on its way to an origin.
type download struct {
	size  int
	wrote bool
	// lease is nil while the download waits for memory, and stop ends that wait.
	lease *work.Lease
	stop  context.CancelFunc
	// memoryWait is how long the request has waited for memory, at the executor and here.
	memoryWait time.Duration
	// admitted is when the download got its lease.
	admitted time.Time
	// data is what has arrived.
	data []byte
}

// receivePart takes the announcement of a large answer, or a part of it.
func (o *Origin) receivePart(c *Call, data []byte) {
	part, err := format.DecodePart(data)
	if err != nil {
		o.fail(c, err)
		return
	}
	dl := c.download
	if dl == nil {
		o.startDownload(c, &download{size: part.Size, wrote: part.Wrote, memoryWait: c.times.Memory})
		return
	}
	isNext := part.Offset == len(dl.data) && len(part.Data) <= dl.size-part.Offset
	if dl.lease == nil || !isNext {
		return
	}
	dl.data = append(dl.data, part.Data...)
	if len(dl.data) == dl.size {
		o.finish(c, format.Result{ID: c.request.ID, Data: dl.data, Lease: dl.lease})
	}
}

func (o *Origin) startDownload(c *Call, dl *download) {
	ctx, stop := context.WithCancel(context.Background())
	dl.stop = stop
	c.download = dl
	o.downloads[c.request.ID] = c

	pool := o.client.Memory
	class := pool.ClassOf(dl.size)
	lease := pool.Try(class, dl.size)
	switch {
	case lease != nil:
		o.admit(dl, lease)
	case c.request.Brief && dl.wrote: // it is small, and its caller may hold what it would wait for
		o.admit(dl, pool.Force(dl.size))
	case c.request.Brief:
		o.fail(c, work.ErrBusy)
	default:
		o.waiting.Go(func() {
			began := time.Now()
			lease, err := pool.Wait(ctx, class, dl.size)
			o.client.mu.Lock()
			defer o.client.mu.Unlock()
			switch {
			case c.download != dl:
				lease.Release()
			case err != nil:
				o.fail(c, err)
			default:
				dl.memoryWait += time.Since(began)
				o.admit(dl, lease)
			}
		})
	}
}

func (o *Origin) admit(dl *download, lease *work.Lease) {
	dl.lease = lease
	dl.admitted = time.Now()
	dl.data = make([]byte, 0, dl.size)
	o.signal()
}

// endDownload drops a call's download, if it has one.
func (o *Origin) endDownload(c *Call) {
	if dl := c.download; dl != nil {
		dl.stop()
		dl.lease.Release()
		c.download = nil
		delete(o.downloads, c.request.ID)
	}
}

// failure returns the error of a call that ends during its download.
func (dl *download) failure(cause error) error {
	lackedMemory := dl.lease == nil || dl.admittedTooLate(cause)
	if lackedMemory && !errors.Is(cause, work.ErrTooLarge) {
		cause = work.ErrBusy
	}
	switch {
	case dl.wrote:
		return format.Uncertain(errors.New("the transaction was committed, but its reply could not be delivered: " + cause.Error()))
	case lackedMemory:
		return cause
	}
	return format.NotApplied(cause)
}

// admittedTooLate reports whether a call has reached its deadline after a wait for memory that was longer than the
// time left for the download. The nodes are then overloaded, not unavailable.
func (dl *download) admittedTooLate(cause error) bool {
	return errors.Is(cause, context.DeadlineExceeded) && dl.memoryWait > time.Since(dl.admitted)
}

// wantedParts returns what the next frame asks for.
func (o *Origin) wantedParts() []format.WantedPart {
	var parts []format.WantedPart
	for id, c := range o.downloads {
		if c.download.lease != nil {
			parts = append(parts, format.WantedPart{ID: id, Offset: len(c.download.data)})
		}
	}
	return parts
}
