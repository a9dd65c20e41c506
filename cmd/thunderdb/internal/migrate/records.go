package migrate

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

const (
	// The size of a collection's parts, as in exports.
	partElements = 4096
	partBytes    = 128 << 10
	// flushInterval is how often something is sent while keys are read, so that the node keeps waiting.
	flushInterval = time.Second
)

// recordWriter converts items to NDJSON.
type recordWriter struct {
	run     *importRun
	out     *bufio.Writer
	flushed time.Time
	line    []byte

	// The item in progress.
	item      *rdb.Item
	firstLine int64 // 0 until a part was sent
	parts     int
	pending   []collection.Element
	bytes     int // of pending
}

func (w *recordWriter) write(item *rdb.Item) error {
	now := time.Now()
	if err := w.keepAlive(now); err != nil {
		return err
	}
	w.item = item
	w.firstLine = 0
	w.parts = 0
	w.pending = w.pending[:0]
	w.bytes = 0
	var err error
	if item.Expires == 0 || item.Expires > now.UnixMilli() {
		err = item.Value.Read(w.add)
	}
	switch {
	case err == nil && len(w.pending) == 0:
		w.run.locked(func() { w.run.totals.Expired++ })
		return nil
	case err == nil:
		return w.send(false)
	}
	name := keyOf(item).String()
	_, rejected := errors.AsType[rdb.Rejection](err)
	isUnsupported := rejected && item.Value.Type == collection.Unknown && !item.Withheld
	if skipped := w.run.observer.Skipped; isUnsupported && skipped != nil {
		w.run.locked(func() { skipped(name + ": " + err.Error()) })
		return nil
	}
	w.run.locked(func() {
		if w.parts == 0 {
			w.run.totals.Read++
		}
		w.run.fail(name, w.firstLine, err.Error()) // the node discards parts without a last one
	})
	if rejected {
		return nil
	}
	return err
}

// keepAlive flushes regularly. It adds a space, which does not count as a line, in case all keys are skipped.
func (w *recordWriter) keepAlive(now time.Time) error {
	if now.Sub(w.flushed) < flushInterval {
		return nil
	}
	w.flushed = now
	_ = w.out.WriteByte(' ') // Flush returns the error
	return w.out.Flush()
}

func (w *recordWriter) add(e collection.Element) (err error) {
	size := len(e.Name) + len(e.Value)
	wouldOverflow := len(w.pending) > 0 && w.bytes+size > partBytes
	if len(w.pending) == partElements || wouldOverflow {
		err = w.send(true)
	}
	w.pending = append(w.pending, e)
	w.bytes += size
	return err
}

// send writes the pending elements as one record.
func (w *recordWriter) send(more bool) error {
	item := w.item
	line := base64.StdEncoding.AppendEncode(append(w.line[:0], `{"key_b64":"`...), item.Key)
	line, err := appendValue(append(line, `",`...), item.Value.Type, w.pending)
	if err != nil {
		return err
	}
	if item.DB != 0 {
		line = strconv.AppendInt(append(line, `,"db":`...), int64(item.DB), 10)
	}
	if item.Expires != 0 {
		line = append(validate.ExpiryTime(item.Expires).AppendFormat(append(line, `,"expires":"`...), time.RFC3339Nano), '"')
	}
	w.parts++
	if more || w.parts > 1 {
		line = fmt.Appendf(line, `,"part":%d,"more":%t`, w.parts, more)
	}
	w.run.locked(func() {
		w.run.sent.Add(item.DB, item.Key, w.parts > 1)
		if w.parts == 1 {
			w.firstLine = w.run.sent.Lines()
			w.run.totals.Read++
		}
	})
	clear(w.pending)
	w.line = append(line, "}\n"...)
	w.pending = w.pending[:0]
	w.bytes = 0
	_, err = w.out.Write(w.line)
	return err
}

func appendValue(dst []byte, t collection.Type, elements []collection.Element) ([]byte, error) {
	if t == collection.String {
		return append(base64.StdEncoding.AppendEncode(append(dst, `"value_b64":"`...), elements[0].Name), '"'), nil
	}
	part := collection.New(t)
	part.Splice(0, 0, elements...) // the node sorts them
	return jsonvalue.AppendExport(append(dst, `"type":"`+t.String()+`","elements":`...), t, part.Bytes())
}
