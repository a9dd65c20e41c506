package memcachekv

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// errChanged is returned where an item is not written, for it is not any more what
// was read.
var errChanged = errors.New("the item was modified concurrently")

// conn is a connection to a server, and all that is read and written there. One
// call uses it at a time. Requests wait until an answer is read, and travel together
// then; each has one answer, in the same order. After an error other than errChanged,
// ErrFull and ErrTooLarge it is of no more use.
type conn struct {
	net.Conn
	patience time.Duration   // with each step of the server
	call     context.Context // that uses the connection
	mark     *string         // of the server when it was last checked; nil: it was not
	in       *bufio.Reader
	out      *bufio.Writer
	value    [4 << 10]byte // for items that fit
}

// item is what a server holds under a name.
type item struct {
	value []byte
	cas   uint64 // changes when it is written; 0: there is no item
	ttl   int    // seconds that are left
}

// dial connects to a server, for a call.
func dial(ctx context.Context, addr string, patience time.Duration) (*conn, error) {
	nc, err := (&net.Dialer{Timeout: patience}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc, patience: patience, call: ctx}
	c.in, c.out = bufio.NewReaderSize(c, 16<<10), bufio.NewWriterSize(c, 16<<10)
	return c, nil
}

// bind has the connection serve a call, and wait for nothing once ctx has ended.
// Where release returns false, that was so, and the connection is of no more use.
func (c *conn) bind(ctx context.Context) (release func() bool) {
	c.call = ctx
	return context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
}

// Read implements [io.Reader].
func (c *conn) Read(p []byte) (int, error) {
	if err := c.extend(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements [io.Writer].
func (c *conn) Write(p []byte) (int, error) {
	if err := c.extend(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// extend gives the server time for another step, unless the call has ended.
func (c *conn) extend() error {
	if err := c.SetDeadline(time.Now().Add(c.patience)); err != nil {
		return err
	}
	return c.call.Err() // after that, or it might undo what bind does
}

// send adds to the requests. What goes wrong here, the next answer returns.
func (c *conn) send(parts ...string) {
	for _, part := range parts {
		_, _ = c.out.WriteString(part)
	}
}

// sendGet asks for an item, which readItem returns. flags are further ones of
// Memcached's mg.
func (c *conn) sendGet(name string, flags ...string) {
	c.send("mg ", name, " v c")
	c.send(flags...)
	c.send("\r\n")
}

// sendPut writes an item in place of the one with that cas, or of none where it is
// 0, for ttl seconds, or for good where that is 0. Memcached's ms would not do: where
// there is no room, it drops the item that it was to replace.
func (c *conn) sendPut(name string, value []byte, cas uint64, ttl int) {
	verb, end := "add ", "\r\n"
	if cas != 0 {
		verb, end = "cas ", " "+strconv.FormatUint(cas, 10)+"\r\n"
	}
	c.send(verb, name, " 0 ", strconv.Itoa(ttl), " ", strconv.Itoa(len(value)), end)
	_, _ = c.out.Write(value)
	c.send("\r\n")
}

// sendDelete removes the item with that cas.
func (c *conn) sendDelete(name string, cas uint64) {
	c.send("md ", name, " C", strconv.FormatUint(cas, 10), "\r\n")
}

// readLine returns the next line, which is valid until more is read.
func (c *conn) readLine() ([]byte, error) {
	if err := c.out.Flush(); err != nil {
		return nil, err
	}
	line, err := c.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, fmt.Errorf("%w: unexpected reply %.60q", errNotMemcached, line)
	}
	return bytes.TrimRight(line, " \r\n"), err // versions before 1.6.18 add a space
}

// readItem returns the item that was asked for. Its value is valid until more is
// read.
func (c *conn) readItem() (item, error) {
	line, err := c.readLine()
	if err != nil || string(line) == "EN" {
		return item{}, err
	}
	var it item
	size := -1
	if fields, ok := bytes.CutPrefix(line, []byte("VA ")); ok {
		for field := range bytes.FieldsSeq(fields) {
			switch field[0] {
			case 'c':
				it.cas, _ = strconv.ParseUint(string(field[1:]), 10, 64)
			case 't':
				it.ttl, _ = strconv.Atoi(string(field[1:]))
			default:
				size, _ = strconv.Atoi(string(field))
			}
		}
	}
	if it.cas == 0 || size < 0 || size > maxItem {
		return item{}, fmt.Errorf("unexpected reply %.60q", line)
	}
	value := c.value[:]
	if size+2 > len(value) {
		value = make([]byte, size+2)
	}
	if _, err := io.ReadFull(c.in, value[:size+2]); err != nil {
		return item{}, err
	}
	if string(value[size:size+2]) != "\r\n" {
		return item{}, errors.New("an item has no terminator")
	}
	it.value = value[:size]
	return it, nil
}

// readDone returns what became of a sendPut or sendDelete.
func (c *conn) readDone() error {
	line, err := c.readLine()
	if err != nil {
		return err
	}
	switch string(line) {
	case "STORED", "HD":
		return nil
	case "NOT_STORED", "EXISTS", "NOT_FOUND", "EX", "NF":
		return errChanged
	case "SERVER_ERROR out of memory storing object":
		return kv.ErrFull
	case "SERVER_ERROR object too large for cache":
		return kv.ErrTooLarge
	}
	return fmt.Errorf("unexpected reply %.60q", line)
}

// get does what sendGet says, and returns the item with a value of its own.
func (c *conn) get(name string, flags ...string) (item, error) {
	c.sendGet(name, flags...)
	it, err := c.readItem()
	it.value = bytes.Clone(it.value)
	return it, err
}

// put does what sendPut says.
func (c *conn) put(name string, value []byte, cas uint64, ttl int) error {
	c.sendPut(name, value, cas, ttl)
	return c.readDone()
}

// delete does what sendDelete says.
func (c *conn) delete(name string, cas uint64) error {
	c.sendDelete(name, cas)
	return c.readDone()
}
