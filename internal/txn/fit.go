package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/kv"
)

// FitsPerKey reports whether Puts that were refused as a transaction have space as plain writes. An executor requires
// twice their size, also on members that hold none of the keys. FitsPerKey asks the members, and reserves nothing.
func (l *Layer) FitsPerKey(ctx context.Context, puts []kv.Op) bool {
	size := 0
	needed := map[string]int{}
	for i := range puts {
		bytes := storedBytes(&puts[i].Entry)
		size += bytes
		for _, name := range l.node.Replicas(puts[i].Key) {
			needed[name] += bytes
		}
	}

	askRoom := func(ctx context.Context, name string) (*format.Decoder, error) {
		return l.members.Ask(ctx, name, []byte{format.RoomMessage}), nil
	}
	hasSpace := map[string]bool{}
	scarce := false
	for _, reply := range ask.All(ctx, l.node.Members(), ask.Options[string]{}, askRoom) {
		free := reply.Answer.Int()
		total := reply.Answer.Int()
		if total == 0 {
			continue
		}
		hasSpace[reply.Member] = needed[reply.Member] <= free
		scarce = scarce || free < 2*size+total/8 // The executor's measurement may be older than this one.
	}
	if !scarce {
		return false // A store has refused a write although it reports space, so the figures predict nothing.
	}
	return !slices.ContainsFunc(puts, func(op kv.Op) bool { return !majorityIn(hasSpace, l.node.Replicas(op.Key)) })
}

func majorityIn(set map[string]bool, replicas []string) bool {
	count := 0
	for _, name := range replicas {
		if set[name] {
			count++
		}
	}
	return 2*count > len(replicas)
}
