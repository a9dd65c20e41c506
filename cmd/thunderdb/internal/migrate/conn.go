package migrate

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	dialTimeout = 10 * time.Second
	// stallTimeout is generous, because a server sends nothing while it serializes a huge key.
	stallTimeout = 5 * time.Minute
	// maxReplyDepth is that of the most deeply nested reply that is read.
	maxReplyDepth = 8
)

var errNotRESP = errors.New("the server does not speak the Redis protocol")

// refusedError is a refusal by the source that another attempt will not overcome.
type refusedError string

func (e refusedError) Error() string { return string(e) }

// replyError is an error reply. The connection remains usable.
type replyError string

func (e replyError) Error() string { return fmt.Sprintf("the server replied %.200q", string(e)) }

// has reports whether the reply starts with any of the prefixes.
func (e replyError) has(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(string(e), p) })
}

// unavailable reports whether the server is refusing all commands on keys.
func (e replyError) unavailable() bool {
	return e.has("ERR max number of clients", "DENIED", "LOADING", "BUSY ", "MASTERDOWN", "CLUSTERDOWN")
}

// forbidsCommand reports whether the command is unknown or not permitted, whatever its keys.
func (e replyError) forbidsCommand() bool {
	isDenied := e.has("NOPERM") && strings.Contains(string(e), "to run the")
	return e.has("ERR unknown command") || isDenied
}

// reply is an array, or the text of any other reply.
type reply struct {
	text  string
	items []reply
}

// conn is a RESP2 connection. Unlike those of client libraries, it can stream a reply.
type conn struct {
	in    *bufio.Reader
	out   *bufio.Writer
	close func()
}

// patientConn gives each read and write stallTimeout.
type patientConn struct{ net.Conn }

// Read implements io.Reader. Its error is never io.EOF, which would look like the end of a payload.
func (c patientConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(stallTimeout)) // a closed connection fails below
	n, err := c.Conn.Read(p)
	if errors.Is(err, io.EOF) {
		err = errors.New("the server closed the connection")
	}
	return n, err
}

// Write implements io.Writer.
func (c patientConn) Write(p []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(stallTimeout)) // a closed connection fails below
	return c.Conn.Write(p)
}

// dial connects and authenticates. The connection closes when ctx ends.
func (r *Redis) dial(ctx context.Context, addr string) (*conn, error) {
	dialer := &net.Dialer{Timeout: dialTimeout}
	dial := dialer.DialContext
	if r.TLS != nil {
		cfg := r.TLS.Clone()
		if host, _, _ := net.SplitHostPort(addr); net.ParseIP(host) != nil && net.ParseIP(r.host) == nil {
			cfg.ServerName = r.host // a cluster announces addresses, and its certificates have its name
		}
		dial = (&tls.Dialer{NetDialer: dialer, Config: cfg}).DialContext
	}
	raw, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	c := &conn{in: bufio.NewReaderSize(patientConn{raw}, 64<<10), out: bufio.NewWriter(patientConn{raw})}
	c.close = func() { stop(); _ = raw.Close() }
	if err := r.authenticate(c); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (r *Redis) authenticate(c *conn) (err error) {
	switch {
	case r.user != "":
		_, err = c.do("AUTH", r.user, r.Password)
	case r.Password != "":
		_, err = c.do("AUTH", r.Password)
	default:
		_, err = c.do("PING")
	}
	switch refusal, refused := errors.AsType[replyError](err); {
	case !refused && err != nil && r.TLS == nil:
		return fmt.Errorf("%w; if it requires TLS, use rediss://", err)
	case !refused:
		return err
	case refusal.unavailable():
		return refusal
	case refusal.has("ERR AUTH <password> called without", "ERR Client sent AUTH"):
		return refusedError("the server requires no password; remove it from the URL, or unset REDISCLI_AUTH")
	case r.user != "" || r.Password != "": // the reply may quote the arguments
		return refusedError("the server rejected the user name or password")
	case refusal.has("NOAUTH"):
		return refusedError("the server requires a password; set REDISCLI_AUTH, or put it in the URL")
	}
	return nil // PING itself is not needed
}

// send buffers a command. Its error appears at the next flush.
func (c *conn) send(args ...string) {
	b := append(strconv.AppendInt(append(c.out.AvailableBuffer(), '*'), int64(len(args)), 10), "\r\n"...)
	for _, arg := range args {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(arg)), 10), "\r\n"...)
		b = append(append(b, arg...), "\r\n"...)
	}
	_, _ = c.out.Write(b)
}

func (c *conn) do(args ...string) (reply, error) {
	c.send(args...)
	if err := c.out.Flush(); err != nil {
		return reply{}, err
	}
	r, err := c.read(0)
	if err != nil {
		err = fmt.Errorf("%s: %w", args[0], err)
	}
	return r, err
}

// header reads the first line of a reply. n is its integer or length, and negative for null.
func (c *conn) header() (kind byte, n int64, err error) {
	line, err := c.in.ReadSlice('\n')
	isTooShort := err == nil && len(line) < len("+\r\n")
	if errors.Is(err, bufio.ErrBufferFull) || isTooShort {
		err = errNotRESP
	}
	if err != nil {
		return 0, 0, err
	}
	kind = line[0]
	line = line[1 : len(line)-2]
	switch kind {
	case '+':
		return kind, 0, nil
	case '-':
		return kind, 0, replyError(line)
	case ':', '$', '*':
		if n, err = strconv.ParseInt(string(line), 10, 64); err == nil {
			return kind, n, nil
		}
	}
	return 0, 0, errNotRESP
}

// expect is header for a reply of one kind.
func (c *conn) expect(want byte) (int64, error) {
	kind, n, err := c.header()
	if err == nil && kind != want {
		err = errNotRESP
	}
	return n, err
}

// finishBulk skips the rest of a bulk string, of which that many bytes are unread.
func (c *conn) finishBulk(unread int64) error {
	_, err := c.in.Discard(int(unread) + len("\r\n"))
	return err
}

// bulk reads a bulk string. It allocates only as the bytes arrive.
func (c *conn) bulk(size int64) (string, error) {
	var text strings.Builder
	for left := size; left > 0; left = size - int64(text.Len()) {
		chunk, err := c.in.Peek(int(min(left, int64(c.in.Size()))))
		if err != nil {
			return "", err
		}
		text.Write(chunk)
		_, _ = c.in.Discard(len(chunk)) // it is buffered
	}
	return text.String(), c.finishBulk(0)
}

func (c *conn) read(depth int) (r reply, err error) {
	kind, n, err := c.header()
	if err != nil {
		return reply{}, err
	}
	switch {
	case depth > maxReplyDepth:
		err = errNotRESP
	case kind == ':':
		r.text = strconv.FormatInt(n, 10)
	case kind == '$' && n >= 0:
		r.text, err = c.bulk(n)
	case kind == '*':
		for ; n > 0 && err == nil; n-- {
			var item reply
			item, err = c.read(depth + 1)
			r.items = append(r.items, item)
		}
	}
	return r, err
}

// at returns the reply at a path of indexes, or the zero reply.
func (r reply) at(path ...int) reply {
	for _, i := range path {
		if i >= len(r.items) {
			return reply{}
		}
		r = r.items[i]
	}
	return r
}

// field returns a value in an array of alternating names and values.
func (r reply) field(name string) string {
	for i := 0; i < len(r.items); i += 2 {
		if r.items[i].text == name {
			return r.at(i + 1).text
		}
	}
	return ""
}

func (r reply) int() int64 {
	n, _ := strconv.ParseInt(r.text, 10, 64) // 0 for anything else
	return n
}
