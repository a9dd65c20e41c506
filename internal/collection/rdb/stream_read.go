package rdb

import (
	"encoding/binary"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection/stream"
)

// A stream is a series of nodes, then its counters, then its groups. A node is a master ID and a listpack:
//
//	live entries | deleted entries | number of master fields | master fields | 0 | entries
//	entry = flags | ID minus the master ID (2) | body | number of strings before this one
//	body  = a value for each master field, or number of fields | fields and values
const (
	flagDeleted    = 1
	flagSameFields = 2

	idSize = 16
	// maxEntryFields bounds the slice headers of an entry, which can be far larger than its encoding.
	maxEntryFields = 1 << 19
)

type streamDecoder struct {
	*decoder
	code     byte
	progress stream.Progress
}

func (d *streamDecoder) record(r stream.Record) { d.emit(r.Element()) }

func (d *streamDecoder) id() stream.ID { return stream.ID{Millis: d.length(), Seq: d.length()} }

func (d *streamDecoder) rawID() stream.ID {
	return stream.ID{Millis: d.bigEndian(8), Seq: d.bigEndian(8)}
}

func (d *streamDecoder) read() {
	d.repeat(d.node)
	p := &d.progress
	d.length() // the recorded length, which is wrong in some files that Redis loads
	p.LastID = d.id()
	p.EntriesAdded = p.Length
	if d.code >= typeStream2 {
		d.id() // of the first entry
		p.MaxDeletedID = d.id()
		p.EntriesAdded = max(int64(d.length()), p.Length)
	}
	d.record(p.Meta)
	d.repeat(d.group)
	if d.code >= typeStream4 {
		d.skipProducers()
	}
}

func (d *streamDecoder) node() {
	key := d.string()
	if len(key) != idSize {
		d.fail("invalid ID of a stream node")
		return
	}
	master := stream.ID{Millis: binary.BigEndian.Uint64(key), Seq: binary.BigEndian.Uint64(key[8:])}
	p := d.listpack()
	p.nextInt()
	p.nextInt()
	masterFields := d.strings(p, 1)
	p.check(p.nextInt() == 0)
	for p.more() {
		flags := p.nextInt()
		id := stream.ID{Millis: master.Millis + uint64(p.nextInt()), Seq: master.Seq + uint64(p.nextInt())}
		var fields [][]byte
		if flags&flagSameFields == 0 {
			fields = d.strings(p, 2)
		} else {
			fields = make([][]byte, 0, 2*len(masterFields))
			for _, name := range masterFields {
				fields = append(fields, name, p.next())
			}
		}
		p.nextInt()
		if flags&flagDeleted != 0 || !d.ok() {
			continue
		}
		d.progress.Length++
		if d.progress.Length == 1 {
			d.progress.FirstID = id
		}
		d.record(stream.NewEntry(id, fields))
	}
}

// strings reads a number of fields, and that many strings for each.
func (d *streamDecoder) strings(p *packed, perField int) [][]byte {
	n := p.nextInt()
	p.check(n >= 0 && n <= int64(len(p.rest)))
	if n > maxEntryFields {
		d.reject("an entry has %d fields, and at most %d can be read", n, maxEntryFields)
	}
	if !d.ok() || d.rejected != nil {
		return nil
	}
	all := make([][]byte, int(n)*perField)
	for i := range all {
		all[i] = p.next()
	}
	return all
}

// delivery is a pending entry. A group lists them all before its consumers say whose they are.
type delivery struct {
	id        stream.ID
	at, count int64
}

func compareDelivery(p delivery, id stream.ID) int {
	switch {
	case p.id.Less(id):
		return -1
	case p.id == id:
		return 0
	}
	return 1
}

func (d *streamDecoder) group() {
	g := stream.Group{Name: d.string(), LastID: d.id(), EntriesRead: stream.Unknown}
	if d.code >= typeStream2 {
		g.EntriesRead = int64(d.length())
	} else if lag, known := d.progress.Lag(g); known {
		g.EntriesRead = d.progress.EntriesAdded - lag
	}
	d.record(g)
	var pending []delivery
	d.repeat(func() { pending = append(pending, delivery{d.rawID(), d.millis(), int64(d.length())}) })
	slices.SortFunc(pending, func(a, b delivery) int { return compareDelivery(a, b.id) })
	unowned := len(pending)
	d.repeat(func() { unowned -= d.consumer(g.Name, pending) })
	if d.code >= typeStream5 {
		d.repeat(func() { d.rawID() }) // the entries that XNACK has released
	}
	if unowned > 0 {
		d.reject("the group %.64q has pending entries without a consumer; claim or acknowledge them", g.Name)
	}
}

// consumer reads one, and returns the number of its pending entries.
func (d *streamDecoder) consumer(group []byte, pending []delivery) (owned int) {
	c := stream.Consumer{Group: group, Name: d.string(), SeenAt: d.millis()}
	c.ActiveAt = c.SeenAt
	if d.code >= typeStream3 {
		c.ActiveAt = d.millis()
	}
	d.record(c)
	d.repeat(func() {
		id := d.rawID()
		i, found := slices.BinarySearchFunc(pending, id, compareDelivery)
		owned++
		if !found {
			d.fail("entry %s of consumer %.64q is not pending in its group", id, c.Name)
			return
		}
		d.record(stream.Pending{Group: group, Consumer: c.Name, ID: id, DeliveredAt: pending[i].at, Deliveries: pending[i].count})
		d.record(stream.Owner{Group: group, Consumer: c.Name, ID: id})
	})
	return owned
}

// skipProducers skips the short-lived state by which XADD IDMP detects duplicates.
func (d *streamDecoder) skipProducers() {
	d.skipLengths(2) // settings
	d.repeat(func() {
		d.string()
		d.repeat(func() {
			d.string()
			d.id()
		})
	})
	d.skipLengths(2) // statistics
}
