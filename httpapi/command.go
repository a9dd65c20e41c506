package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	commandPath = "/v1/command"
	// maxCommandArgs is the same limit as on a Redis connection.
	maxCommandArgs = 1 << 20
	// replyCopies is how often a value that a command reads is in memory: stored, in RESP and in JSON.
	replyCopies = 3
)

// runCommand serves POST /v1/command.
func (s *Server) runCommand(w http.ResponseWriter, r *http.Request) error {
	need, err := requestNeeds(r)
	if err != nil {
		return err
	}
	db, err := parseDatabase(r.URL.Query())
	if err != nil {
		return err
	}
	b := body{room: room{Conn: httpconn.Of(r)}}
	defer s.release(&b)
	args, err := s.readCommand(r, &b)
	if err != nil {
		return badRequest(err)
	}
	ctx := s.deadline(r)
	defer ctx.End()
	run := commandRun{s: s, room: &b.room, need: need}
	caller := command.Caller{
		Node: s.node, Grant: grantOf(w), DB: db, Now: s.now, Scripts: s.scripts,
		MaxArgBytes: s.limits.Value, MaxKeys: s.limits.BatchOps, MaxReplyBytes: s.maxCommandRead(),
		Publish: func(messages []kv.Op) { run.publish(ctx, messages) },
		Run:     func(req txn.Request) ([]byte, error) { return txn.Of(s.node).Do(ctx, req) },
		Reserve: func(n int) error { return run.reserve(ctx, n) },
		Do:      func(ops []kv.Op) []node.Reply { return run.do(ctx, ops) },
	}
	reply, wrote, err := caller.Call(args)
	if err == nil {
		reply, err = jsonvalue.AppendReply(append(make([]byte, 0, len(reply)+32), `{"result":`...), reply)
	}
	if err == nil && !s.fits(&b.room, len(reply)) && !wrote { // the reply of a write cannot be made again
		err = errMemory
	}
	if err != nil {
		return failure{err: err, write: wrote, acked: wrote, until: until(ctx)}
	}
	w.Header()["Content-Type"] = valueJSON
	s.write(w, append(reply, "}\n"...))
	return nil
}

// checkNoDatabase rejects ?db= on other routes, which would silently use database 0.
func checkNoDatabase(to *route, u *url.URL) error {
	if to.path != commandPath && strings.Contains(u.RawQuery, "db=") && cmp.Or(u.Query().Get("db"), "0") != "0" {
		return invalid("db applies only to POST %s", commandPath)
	}
	return nil
}

// parseDatabase returns the database that ?db= selects, 0 by default.
func parseDatabase(query url.Values) (namespace.ID, error) {
	if !query.Has("db") {
		return 0, nil
	}
	text, err := alike("db is given twice", query["db"])
	if err != nil {
		return 0, err
	}
	return parseDB(text)
}

func (s *Server) readCommand(r *http.Request, b *body) ([][]byte, error) {
	if err := s.readBody(r, b, "command", max(s.limits.BatchBytes, 2*s.limits.Value)); err != nil {
		return nil, err
	}
	doc, err := jsonText(b.bytes)
	if err != nil {
		return nil, err
	}
	if n := min(parseMemory(doc), elementBytes*maxCommandArgs); n > clientmem.Small {
		if err := s.take(httpconn.Context(r), &b.room, n); err != nil {
			return nil, err
		}
	}
	args, err := jsonvalue.ParseCommand(doc, maxCommandArgs)
	if errors.Is(err, kv.ErrTooLarge) {
		err = tooMany("the command has more arguments than the limit of %d", maxCommandArgs)
	}
	return args, err
}

// maxCommandRead limits the bytes that a command reads and returns, because its reply is not streamed.
func (s *Server) maxCommandRead() int { return max(int(s.memory.Size()/16), 2*s.limits.Value) }

// commandRun performs a command's operations within the server's memory limits.
type commandRun struct {
	s    *Server
	room *room
	need needs
}

func (c *commandRun) reserve(ctx context.Context, n int) error {
	if n <= clientmem.Small {
		return nil
	}
	return c.s.await(ctx, c.room, n)
}

// publish sends a script's messages, even if its client has left. A Node without Pub/Sub has no subscribers.
func (c *commandRun) publish(ctx context.Context, messages []kv.Op) {
	type publisher interface {
		Publish(context.Context, []kv.Op) []int
	}
	if p, ok := c.s.node.(publisher); ok {
		p.Publish(context.WithoutCancel(ctx), messages)
	}
}

// do reads a few values at a time, so that it can stop before they use too much memory.
func (c *commandRun) do(ctx context.Context, ops []kv.Op) []node.Reply {
	c.need.set(ops)
	replies := make([]node.Reply, 0, len(ops))
	pace, total := c.s.newBatchPace(), 0
	for len(replies) < len(ops) {
		rest := ops[len(replies):]
		part := c.s.doAll(ctx, rest[:batchPart(rest, pace.reads)])
		pace.adapt(part)
		size, _ := valuesOf(part)
		total += size
		var err error
		switch limit := c.s.maxCommandRead(); {
		case rest[0].Verb != kv.Get:
		case total > limit:
			err = tooMany("the command reads more than the limit of %d bytes; name fewer keys, or use /v1/batch", limit)
		default:
			err = c.reserve(ctx, replyCopies*size)
		}
		if err != nil {
			part = slices.Repeat([]node.Reply{{Result: kv.Result{Err: err}}}, len(rest))
		}
		replies = append(replies, part...)
	}
	return replies
}
