package top

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// storedLength returns the length of a collection as clients see it: without a stream's consumer groups and a
// hash's expired fields. It returns 0 if the value is damaged, or if only the pages could tell.
func storedLength(e *kv.Entry, now int64) int {
	typ := collection.TypeOf(e.ContentType)
	firstExpiry := collection.FirstFieldExpiry(e)
	hasExpiredFields := firstExpiry != 0 && firstExpiry <= now
	if typ != collection.Stream && !hasExpiredFields {
		count, _, _ := collection.Stat(typ, e.Value)
		return count
	}
	if collection.IsStub(e.Value) {
		return 0
	}
	c, err := collection.Open(typ, e.Value)
	if err != nil {
		return 0
	}
	if typ == collection.Stream {
		return stream.Open(&c).AllEntries().Len()
	}
	c.Expire(now)
	return c.Len()
}

// Cluster runs operations on any key; see [node.Node.DoAll].
type Cluster interface {
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
}

// Lengths returns a function that asks the cluster for the length of a stream or hash, whose pages may be on any
// node. That function returns 0 for other types and after an error, and is safe for concurrent use.
func Lengths(cluster Cluster) func(context.Context, client.LargeKey) int64 {
	commands := map[string]*command.Command{}
	for _, cmd := range command.All() {
		switch cmd.Name {
		case "xlen":
			commands[collection.Stream.String()] = &cmd
		case "hlen":
			commands[collection.Hash.String()] = &cmd
		}
	}
	return func(ctx context.Context, key client.LargeKey) int64 {
		cmd := commands[key.Type]
		if cmd == nil {
			return 0
		}
		planner := command.NewPlanner(time.Now, func(int) error { return nil }) // an integer reply needs no memory
		planner.DB = namespace.ID(key.DB)
		args := [][]byte{[]byte(cmd.Name), []byte(key.RawKey())}
		var plan command.Plan
		var ops []kv.Op
		if planner.Plan(&plan, auth.Cluster, cmd, args, &ops) != nil {
			return 0
		}
		if planner.Finish(&plan, args, ops, cluster.DoAll(ctx, ops)) != nil {
			return 0
		}
		digits := strings.Trim(string(plan.Reply.Append(nil)), ":\r\n")
		length, _ := strconv.ParseInt(digits, 10, 64) // 0 unless the reply is an integer
		return length
	}
}
