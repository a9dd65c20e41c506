package command

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/roster"
)

// PubSub runs a subcommand of PUBSUB, other than HELP, for the whole cluster. It has its arity checked, and
// returns error replies. reserve is as for [roster.Roster.List].
func PubSub(ctx context.Context, r *roster.Roster, grant *auth.Grant, args [][]byte, reserve func(int) error) (resp.Value, error) {
	name, sharded := strings.CutPrefix(strings.ToLower(string(args[1])), "shard")
	q := roster.Query{Verb: roster.Names, Args: [][]byte{[]byte("*")}}
	if sharded {
		q.Kind = roster.Shards
	}
	switch {
	case name == "numsub":
		return countSubscribers(ctx, r, grant, q.Kind, args[2:])
	case name == "numpat":
		q.Kind = roster.Patterns
	case len(args) > 3:
		return resp.Value{}, resp.Error("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try PUBSUB HELP.")
	default:
		copy(q.Args, args[2:])
		if err := grant.CheckSubscribe(glob.Prefix(q.Args[0])); err != nil {
			return resp.Value{}, Rejection(err)
		}
	}
	names, err := r.List(ctx, q, reserve)
	if err != nil {
		return resp.Value{}, Rejection(err)
	}
	slices.SortFunc(names, bytes.Compare)
	names = slices.CompactFunc(names, bytes.Equal)
	if q.Kind == roster.Patterns {
		return resp.Int(len(names)), nil
	}
	return bulkArray(names), nil
}

func countSubscribers(ctx context.Context, r *roster.Roster, grant *auth.Grant, k roster.Kind, channels [][]byte) (resp.Value, error) {
	const channelsPerQuery = 512
	var pairs []resp.Value
	for part := range slices.Chunk(channels, channelsPerQuery) {
		q := roster.Query{Verb: roster.Subscribers, Kind: k}
		for _, channel := range part {
			if err := grant.CheckSubscribe(channel); err != nil {
				return resp.Value{}, Rejection(err)
			}
			q.Args = append(q.Args, channel[:min(len(channel), MaxKey+1)]) // a longer one has no subscribers either
		}
		counts, err := r.Count(ctx, q, len(part))
		if err != nil {
			return resp.Value{}, Rejection(err)
		}
		for i, channel := range part {
			pairs = append(pairs, resp.Bulk(channel), resp.Int(counts[i]))
		}
	}
	return resp.Array(pairs...), nil
}

func bulkArray(all [][]byte) resp.Value {
	items := make([]resp.Value, len(all))
	for i, b := range all {
		items[i] = resp.Bulk(b)
	}
	return resp.Array(items...)
}
