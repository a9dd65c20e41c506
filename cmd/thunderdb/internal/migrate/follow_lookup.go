package migrate

import (
	"context"
	"time"
)

// sourceLookup asks a shard's master for what its stream does not say. It is not safe for concurrent use.
type sourceLookup struct {
	ctx    context.Context
	shard  *shard
	conn   *Lookup
	failed time.Time // Reading scores last failed at this time.
}

// ask runs a query. It tries a new connection if the old one fails, as after an idle timeout or a failover.
func (l *sourceLookup) ask(query func() ([]string, error)) ([]string, error) {
	if l.conn != nil {
		if reply, err := query(); err == nil {
			return reply, nil
		}
	}
	l.conn = l.shard.source.Lookup(l.shard.master())
	return query()
}

func (l *sourceLookup) close() {
	if l.conn != nil {
		l.conn.Close()
	}
}

// keysOf returns the keys of a command that ThunderDB does not know.
func (l *sourceLookup) keysOf(o op) (keys []key, err error) {
	names, err := l.ask(func() ([]string, error) { return l.conn.KeysOf(l.ctx, o.args) })
	for _, name := range names {
		keys = append(keys, key{o.db, name})
	}
	return keys, err
}

// scores returns the members and scores of a sorted set. After a failure it says so, and returns none for a
// minute, so that an unreachable source does not delay each command.
func (l *sourceLookup) scores(k key) []string {
	if time.Since(l.failed) < time.Minute {
		return nil
	}
	pairs, err := l.ask(func() ([]string, error) { return l.conn.Scores(l.ctx, k.db, k.name) })
	if err != nil {
		l.failed = time.Now()
		l.shard.say("keeping the distances that the cluster computes, without rounding them like the source: %v", err)
	}
	return pairs
}
