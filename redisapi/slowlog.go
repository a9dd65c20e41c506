package redisapi

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/vocab/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// The defaults and the limits of an entry are those of Redis.
const (
	defaultSlowMicros = 10_000
	defaultSlowLen    = 128
	slowArgs          = 32
	slowArgBytes      = 128

	maxSlowLen = 4096 // keeps the log below about 20 MiB
	redacted   = "(redacted)"
)

// slowLog holds this node's most recent slow commands. It is safe for concurrent use.
type slowLog struct {
	micros, maxLen atomic.Int64 // slowlog-log-slower-than and slowlog-max-len

	mu      sync.Mutex  // guards what follows
	entries []slowEntry // oldest first
	nextID  int64
}

type slowEntry struct {
	id           int64
	at           time.Time
	took         time.Duration
	args         []string
	addr, client string
}

// logIfSlow records a command that took longer than the threshold.
func (c *conn) logIfSlow(r *row, args [][]byte, took time.Duration) {
	l := &c.s.slowLog
	if threshold := l.micros.Load(); threshold < 0 || took.Microseconds() < threshold {
		return
	}
	e := slowEntry{at: time.Now(), took: took, addr: c.RemoteAddr().String(), client: abbreviate([]byte(c.about.name))}
	if r.flags&secret != 0 {
		args = [][]byte{args[0], []byte(redacted)}
	}
	for i, arg := range args {
		if i == slowArgs-1 && len(args) > slowArgs {
			e.args = append(e.args, fmt.Sprintf("... (%d more arguments)", len(args)-i))
			break
		}
		e.args = append(e.args, abbreviate(arg))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.id = l.nextID
	l.nextID++
	l.entries = append(l.entries, e)
	l.entries = l.entries[max(0, len(l.entries)-int(l.maxLen.Load())):]
}

func abbreviate(arg []byte) string {
	if len(arg) <= slowArgBytes {
		return string(arg)
	}
	return fmt.Sprintf("%s... (%d more bytes)", arg[:slowArgBytes], len(arg)-slowArgBytes)
}

// all returns the entries, which are never modified.
func (l *slowLog) all() []slowEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries
}

// slowLogGet is SLOWLOG GET [count]. Arguments contain other clients' keys and values, so only a
// client that may read all keys sees them.
func slowLogGet(c *conn, args [][]byte) (err error) {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	count := int64(10)
	if len(args) > 3 {
		return command.ArityError("slowlog|get")
	}
	if len(args) == 3 {
		if count, err = command.ParseInt(args[2]); err != nil || count < -1 {
			return resp.Error("ERR count should be greater than or equal to -1")
		}
	}
	entries, readsAll := c.s.slowLog.all(), c.grant.CheckListing(nil) == nil
	if count >= 0 && count < int64(len(entries)) {
		entries = entries[len(entries)-int(count):]
	}
	c.out.Array(len(entries))
	for _, e := range slices.Backward(entries) {
		if !readsAll && len(e.args) > 1 {
			e.args = []string{e.args[0], redacted}
		}
		c.out.Array(6)
		c.out.Int(e.id)
		c.out.Int(e.at.Unix())
		c.out.Int(e.took.Microseconds())
		c.out.Array(len(e.args))
		for _, arg := range e.args {
			c.out.String(arg)
		}
		c.out.String(e.addr)
		c.out.String(e.client)
		c.out.FlushIfFull()
	}
	return nil
}

func slowLogLen(c *conn, _ [][]byte) error {
	c.out.Int(int64(len(c.s.slowLog.all())))
	return nil
}

func slowLogReset(c *conn, _ [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	c.s.slowLog.mu.Lock()
	c.s.slowLog.entries = nil
	c.s.slowLog.mu.Unlock()
	c.out.OK()
	return nil
}
