package nodetest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// ErrGone is returned if a client contacts a node that is not running. The operation had no effect.
var ErrGone = errors.New("nodetest: no such process runs")

// Do runs an operation through the named node, as a connected client would. The client gets no reply while the
// node is paused, gets an error if the node crashes, and times out after [Options].Timeout.
func (c *Cluster) Do(ctx context.Context, name string, op *kv.Op) node.Reply {
	var reply node.Reply
	began := time.Now()
	err := c.reach(ctx, name, func(ctx context.Context, n *node.Node) { reply = n.Do(ctx, op, nil) })
	if err != nil {
		reply = node.Reply{Result: kv.Result{Err: err}}
	}
	c.operationEvent(name, began, op, &reply)
	return reply
}

// DoAll runs a batch of operations through the named node, with the same failures as [Cluster.Do]. If the
// client gets no response, every reply carries the same error.
func (c *Cluster) DoAll(ctx context.Context, name string, ops []kv.Op) []node.Reply {
	var replies []node.Reply
	began := time.Now()
	err := c.reach(ctx, name, func(ctx context.Context, n *node.Node) { replies = n.DoAll(ctx, ops) })
	if err != nil {
		replies = make([]node.Reply, len(ops))
		for i := range replies {
			replies[i].Err = err
		}
	}
	for i := range replies {
		c.operationEvent(name, began, &ops[i], &replies[i])
	}
	return replies
}

// operationEvent adds a client's operation, which has just ended, to the timeline.
func (c *Cluster) operationEvent(through string, began time.Time, op *kv.Op, reply *node.Reply) {
	if !c.net.trace.Printing() {
		return
	}
	request := fmt.Sprintf("%s %q %.40q", op.Verb, op.Key, op.Value)
	if op.Change != nil {
		request += fmt.Sprintf(" %s%.40q", op.Change.Func, op.Change.Args)
	}
	if op.If != nil {
		request += " with a condition"
	}
	result := fmt.Sprintf("%.40q, version %v", reply.Entry.Value, reply.Entry.Version)
	if reply.Err != nil {
		result = reply.Err.Error()
	}
	c.event("client of %s, after %v: %s: %s", through, time.Since(began), request, result)
}

// reach calls do on the named node as a client request. An error means that the client got no response,
// although do may have run. ErrGone means that it did not run.
func (c *Cluster) reach(ctx context.Context, name string, do func(context.Context, *node.Node)) error {
	l := c.life(name)
	if !l.enter() {
		return ErrGone
	}
	defer l.asking.Done()
	ctx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	defer context.AfterFunc(l.clients, cancel)()
	err := c.net.awaitRunning(ctx, name)
	if err == nil {
		do(ctx, l.node)
		err = c.net.awaitRunning(ctx, name)
	}
	if l.clients.Err() != nil {
		return errCrashed
	}
	return err
}

// Put stores a value through the named node. need is the consistency level: "one", "all", or "" for a quorum.
func (c *Cluster) Put(name, key, value, need string) error {
	return c.doAt(name, need, kv.Put, key, []byte(value)).Err
}

// Get reads a value through the named node. need is the consistency level, as for [Cluster.Put].
func (c *Cluster) Get(name, key, need string) (string, error) {
	r := c.doAt(name, need, kv.Get, key, nil)
	return string(r.Entry.Value), r.Err
}

// Delete deletes a key through the named node. need is the consistency level, as for [Cluster.Put].
func (c *Cluster) Delete(name, key, need string) error {
	return c.doAt(name, need, kv.Delete, key, nil).Err
}

// List returns all live keys with their values, listed through a node.
func (c *Cluster) List(name string) (map[string]string, error) {
	if c.life(name).clients.Err() != nil {
		return nil, ErrGone
	}
	out := make(map[string]string)
	req := node.ListRequest{Limit: 500, Values: true}
	for {
		ctx, cancel := context.WithTimeout(c.t.Context(), c.opts.Timeout)
		page, err := c.Node(name).List(ctx, req)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, e := range page.Entries {
			if _, twice := out[string(e.Key)]; twice {
				return nil, fmt.Errorf("key %q is listed twice", e.Key)
			}
			out[string(e.Key)] = string(e.Value)
		}
		if page.Complete {
			return out, nil
		}
		req.Cursor = page.Cursor
	}
}

// ErrorText returns the short name that scenario scripts print for a class of errors, such as "timeout". For an
// unrecognized error it returns the error's message.
func ErrorText(err error) string {
	for _, name := range errorNames {
		if errors.Is(err, name.err) {
			return name.text
		}
	}
	return err.Error()
}

// doAt runs an operation through a node at a consistency level: one, quorum (also "") or all.
func (c *Cluster) doAt(name, level string, verb kv.Verb, key string, value []byte) kv.Result {
	need, known := map[string]int{"": 0, "quorum": 0, "one": 1, "all": kv.All}[level]
	if !known {
		return kv.Result{Err: fmt.Errorf("no such consistency: %q", level)}
	}
	return c.Do(c.t.Context(), name, &kv.Op{Verb: verb, Entry: kv.Entry{Key: []byte(key), Value: value}, Need: need}).Result
}
