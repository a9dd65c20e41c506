package redisapi

import (
	"bytes"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/top"
)

// announce names the session's request for the slow log and for top. The commands of an EXEC count as one.
func (c *conn) announce(r *row, args [][]byte) {
	if !c.tx.replaying {
		req := c.session.Begin()
		req.Name = r.Name
		req.Args = args
		req.Secret = r.flags&secret != 0
		req.ClientName = c.about.name
	}
}

// slowLogGet is SLOWLOG GET [count [WITHTIMES]]. Clients expect six fields, so the seventh must be asked for.
func slowLogGet(c *conn, args [][]byte) (err error) {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	count := int64(10)
	fields := 6
	if len(args) == 4 && bytes.EqualFold(args[3], []byte("withtimes")) {
		args = args[:3]
		fields = 7
	}
	if len(args) > 3 {
		return command.ArityError("slowlog|get")
	}
	if len(args) == 3 {
		if count, err = command.ParseInt(args[2]); err != nil || count < -1 {
			return resp.Error("ERR count should be greater than or equal to -1")
		}
	}
	if count < 0 || count > top.MaxSlowLen {
		count = top.MaxSlowLen
	}
	entries := c.s.service.Top.SlowLog.Newest(int(count), c.grant.CheckListing(nil) == nil)
	c.out.Array(len(entries))
	for i := range entries {
		e := &entries[i]
		c.out.Array(fields)
		c.out.Int(e.ID)
		c.out.Int(e.At.Unix())
		c.out.Int(e.Took.Microseconds())
		c.out.Array(len(e.Args))
		for _, arg := range e.Args {
			c.out.String(arg)
		}
		c.out.String(e.Client)
		c.out.String(e.ClientName)
		if fields == 7 {
			c.out.Map(4)
			c.writeMicros("memory_wait", e.Times.Memory)
			c.writeMicros("executor_wait", e.Times.Executor)
			c.writeMicros("running", e.Times.Running)
			c.writeMicros("replica_wait", e.Times.Replicas)
		}
		c.out.FlushIfFull()
	}
	return nil
}

func (c *conn) writeMicros(name string, d time.Duration) {
	c.out.String(name)
	c.out.Int(d.Microseconds())
}

func slowLogLen(c *conn, _ [][]byte) error {
	c.out.Int(int64(c.s.service.Top.SlowLog.Len()))
	return nil
}

func slowLogReset(c *conn, _ [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	c.s.service.Top.SlowLog.Reset()
	c.out.OK()
	return nil
}
