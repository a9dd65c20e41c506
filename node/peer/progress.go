package peer

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// A transfer can fill a link, so that probes and heartbeats are late or lost. Its own progress then shows
// that the peer is running:
//
//  1. While a large request arrives or is served, the receiver sends an empty reply every probeEvery. The
//     sender cannot rely on its writes, because the kernel of a paused peer still takes them.
//  2. Those replies count as progress, and so do the bytes of a large request, reply or scan.

// reportProgress sends a heartbeat every probeEvery while the current frame is arriving or being served (rule 1),
// until stop is called.
func (t *session) reportProgress() (stop func()) {
	stopped := make(chan struct{})
	var reporting sync.WaitGroup
	before := t.from.received.Load()
	reporting.Go(func() {
		tick := time.NewTicker(probeEvery)
		defer tick.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-tick.C:
			}
			received := t.from.received.Load()
			arriving := received != before
			before = received
			if arriving && t.server.cfg.Receiving != nil {
				t.server.cfg.Receiving(t.peer)
			}
			if arriving || !t.from.inFrame.Load() {
				t.reportUnlessAnswered()
			}
		}
	})
	return func() {
		close(stopped)
		reporting.Wait()
	}
}

func (t *session) reportUnlessAnswered() {
	if !t.mu.TryLock() { // a reply is being sent
		return
	}
	defer t.mu.Unlock()
	if !t.at.done {
		t.sendEmptyReply()
	}
}

// sendEmptyReply tells the peer that its frame is in progress. The caller holds mu.
func (t *session) sendEmptyReply() {
	frame := beginReply(nil)
	t.endReply(frame, false)
	if _, err := t.w.Write(frame); err != nil {
		_ = t.conn.Close() // Otherwise the next reply would follow a partly written frame.
	}
}

// Receiving records that a large request from a node is arriving. It is for [ServerConfig.Receiving].
func (d *Directory) Receiving(name string) {
	if l := (*d.links.Load())[name]; l != nil {
		l.noteTransfer(time.Now())
	}
}

// LastTransfer returns when a transfer to or from the peer last made progress, or the zero time.
func (c *Client) LastTransfer() time.Time { return c.timeAt(c.transferred.Load()) }

func (c *Client) noteTransfer(now time.Time) { c.transferred.Store(c.age(now)) }

// timeAt is the inverse of age. It returns the zero time for 0.
func (c *Client) timeAt(age int64) time.Time {
	if age == 0 {
		return time.Time{}
	}
	return c.born.Add(time.Duration(age - 1))
}

// download tracks the progress of a large answer to a control call or scan.
type download struct {
	c    *Client
	body io.Reader
	read atomic.Int64 // the client's age at the last progress
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if n > 0 {
		now := time.Now()
		d.read.Store(d.c.age(now))
		d.c.noteTransfer(now)
	}
	return n, err
}

func (d *download) lastProgress() time.Time { return d.c.timeAt(d.read.Load()) }
