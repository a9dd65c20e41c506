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

// errChanged is returned if a conditional write or delete fails because the item has changed since it was read.
var errChanged = errors.New("the item was modified concurrently")

// conn is a connection that speaks Memcached's text protocol. Only one call may use it at a time. Requests
// are buffered, and sent together when a reply is read. Each request gets one reply, in order. After any
// error other than errChanged, ErrFull or ErrTooLarge, the connection must be closed.
type conn struct {
	net.Conn
	patience time.Duration   // the timeout of each socket read or write
	call     context.Context // the context of the call that is using the connection
	mark     *string         // the server's mark when this connection was last checked, or nil if it never was
	in       *bufio.Reader
	out      *bufio.Writer
	value    [4 << 10]byte // a reused buffer for reading small items
}

// item is a Memcached item as read from a server.
type item struct {
	value []byte
	cas   uint64 // the CAS token, which changes with every write; 0 if the item does not exist
	ttl   int    // seconds until the item expires
}

// dial connects to a server. patience is the timeout for connecting, and for each later read or write.
func dial(ctx context.Context, addr string, patience time.Duration) (*conn, error) {
	nc, err := (&net.Dialer{Timeout: patience}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc, patience: patience, call: ctx}
	c.in = bufio.NewReaderSize(c, 16<<10)
	c.out = bufio.NewWriterSize(c, 16<<10)
	return c, nil
}

// bind ties the connection to a call, so that its I/O is interrupted when ctx is done. Call release
// afterward. If release returns false, ctx was done first, and the connection must be closed.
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

// extend resets the socket's deadline before a read or write. It fails if the call's context is done.
func (c *conn) extend() error {
	if err := c.SetDeadline(time.Now().Add(c.patience)); err != nil {
		return err
	}
	// Check the context last, because the new deadline may have overwritten the one that bind sets on
	// cancellation.
	return c.call.Err()
}

// send appends text to the request buffer. A write error is returned when the next reply is read.
func (c *conn) send(parts ...string) {
	for _, part := range parts {
		_, _ = c.out.WriteString(part)
	}
}

// sendGet queues a read of an item, whose reply must be read with readItem. flags are additional flags for
// Memcached's mg command.
func (c *conn) sendGet(name string, flags ...string) {
	c.send("mg ", name, " v c")
	c.send(flags...)
	c.send("\r\n")
}

// sendPut queues a write that succeeds only if the item's CAS token is still cas, or, if cas is 0, only if
// the item does not exist. The item expires after ttl seconds, or never if ttl is 0. sendPut avoids
// Memcached's ms command, which drops the old item if there is no memory for the new one.
func (c *conn) sendPut(name string, value []byte, cas uint64, ttl int) {
	verb := "add "
	end := "\r\n"
	if cas != 0 {
		verb = "cas "
		end = " " + strconv.FormatUint(cas, 10) + "\r\n"
	}
	c.send(verb, name, " 0 ", strconv.Itoa(ttl), " ", strconv.Itoa(len(value)), end)
	_, _ = c.out.Write(value)
	c.send("\r\n")
}

// sendDelete queues a delete that succeeds only if the item's CAS token is still cas.
func (c *conn) sendDelete(name string, cas uint64) {
	c.send("md ", name, " C", strconv.FormatUint(cas, 10), "\r\n")
}

// readLine flushes the queued requests, and returns the next reply line. The line is valid only until
// the next read.
func (c *conn) readLine() ([]byte, error) {
	if err := c.out.Flush(); err != nil {
		return nil, err
	}
	line, err := c.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, fmt.Errorf("%w: unexpected reply %.60q", errNotMemcached, line)
	}
	return bytes.TrimRight(line, " \r\n"), err // Memcached before 1.6.18 adds a trailing space.
}

// readItem reads the reply to a sendGet, and returns the zero item for a miss. The value is valid only until
// the next read.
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

// readDone reads the reply to a sendPut or sendDelete, and returns nil if the request succeeded.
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

// get reads one item, and returns it with a copy of its value. flags are additional flags for
// Memcached's mg command.
func (c *conn) get(name string, flags ...string) (item, error) {
	c.sendGet(name, flags...)
	it, err := c.readItem()
	it.value = bytes.Clone(it.value)
	return it, err
}

// put writes one item conditionally, and waits for the reply. See sendPut for the arguments.
func (c *conn) put(name string, value []byte, cas uint64, ttl int) error {
	c.sendPut(name, value, cas, ttl)
	return c.readDone()
}

// delete deletes one item if its CAS token is still cas, and waits for the reply.
func (c *conn) delete(name string, cas uint64) error {
	c.sendDelete(name, cas)
	return c.readDone()
}
