package txn

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// download is a large answer on its way to an origin. The origin's mutex guards it.
type download struct {
	size  int
	wrote bool
	lease *work.Lease // nil while it waits for memory
	data  []byte
	stop  context.CancelFunc // ends that wait
}

// receivePart takes the announcement of a large answer, or a part of it. The caller holds mu.
func (o *origin) receivePart(c *call, part *result) {
	d := Decode(part.data)
	size, wrote, offset, data := d.Int(), d.Bool(), d.Int(), d.Bytes()
	switch dl := c.download; {
	case d.Err() != nil || size <= 0:
		o.fail(c, errMalformed)
	case dl == nil:
		o.startDownload(c, &download{size: size, wrote: wrote})
	case dl.lease != nil && offset == len(dl.data) && len(data) <= dl.size-offset:
		if dl.data = append(dl.data, data...); len(dl.data) == dl.size {
			whole := result{id: c.id, data: dl.data, lease: dl.lease}
			o.finish(c, whole)
		}
	}
}

func (o *origin) startDownload(c *call, dl *download) {
	pool := o.l.cfg.Memory
	ctx, stop := context.WithCancel(context.Background())
	c.download, dl.stop, o.downloads[c.id] = dl, stop, c
	class := pool.ClassOf(dl.size)
	if lease := pool.Try(class, dl.size); lease != nil {
		o.admitted(dl, lease)
		return
	}
	if c.brief && dl.wrote { // it is small, and its caller may hold what it would wait for
		o.admitted(dl, pool.Force(dl.size))
		return
	}
	if c.brief {
		o.fail(c, work.ErrBusy)
		return
	}
	o.waiting.Go(func() {
		lease, err := pool.Wait(ctx, class, dl.size)
		o.mu.Lock()
		defer o.mu.Unlock()
		switch {
		case c.download != dl:
			lease.Release()
		case err != nil:
			o.fail(c, err)
		default:
			o.admitted(dl, lease)
		}
	})
}

func (o *origin) admitted(dl *download, lease *work.Lease) {
	dl.lease, dl.data = lease, make([]byte, 0, dl.size)
	o.signal()
}

// endDownload drops a call's download, if it has one. The caller holds mu.
func (o *origin) endDownload(c *call) {
	if dl := c.download; dl != nil {
		dl.stop()
		dl.lease.Release()
		c.download = nil
		delete(o.downloads, c.id)
	}
}

// failure returns the error of a call that ends during its download.
func (dl *download) failure(cause error) error {
	if dl.lease == nil && !errors.Is(cause, work.ErrTooLarge) {
		cause = work.ErrBusy
	}
	switch {
	case dl.wrote:
		return uncertain(errors.New("the transaction was committed, but its reply could not be delivered: " + cause.Error()))
	case dl.lease == nil:
		return cause
	}
	return notApplied(cause)
}

// wantedParts returns what the next frame asks for. The caller holds mu.
func (o *origin) wantedParts() (parts []wantedPart) {
	for id, c := range o.downloads {
		if c.download.lease != nil {
			parts = append(parts, wantedPart{id, len(c.download.data)})
		}
	}
	return parts
}
