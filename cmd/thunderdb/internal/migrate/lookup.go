package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// Lookup asks a server about single keys and commands. It connects on demand, and is not safe for concurrent use.
type Lookup struct {
	redis *Redis
	addr  string
	conn  *conn
	db    int
}

// Lookup returns a Lookup for one of the source's servers. The caller must close it.
func (r *Redis) Lookup(addr string) *Lookup { return &Lookup{redis: r, addr: addr} }

// Close closes the connection, if there is one.
func (l *Lookup) Close() {
	if l.conn != nil {
		l.conn.close()
		l.conn = nil
	}
}

// FirstExisting returns the index of the first key that the server has, or -1.
func (l *Lookup) FirstExisting(ctx context.Context, db int, keys []string) (int, error) {
	var pipeline [][]string
	for _, key := range keys {
		pipeline = append(pipeline, []string{"PTTL", key})
	}
	replies, err := l.ask(ctx, db, pipeline...)
	const missing = "-2"
	return slices.IndexFunc(replies, func(r reply) bool { return r.text != "" && r.text != missing }), err
}

// Scores returns the members of a sorted set, each followed by its score.
func (l *Lookup) Scores(ctx context.Context, db int, key string) ([]string, error) {
	return l.list(ctx, db, []string{"ZRANGE", key, "0", "-1", "WITHSCORES"})
}

// KeysOf returns the keys that a command names.
func (l *Lookup) KeysOf(ctx context.Context, args []string) ([]string, error) {
	return l.list(ctx, l.db, append([]string{"COMMAND", "GETKEYS"}, args...))
}

func (l *Lookup) list(ctx context.Context, db int, args []string) (texts []string, err error) {
	replies, err := l.ask(ctx, db, args)
	if err != nil {
		return nil, err
	}
	for _, item := range replies[0].items {
		texts = append(texts, item.text)
	}
	return texts, nil
}

// ask runs a pipeline. A command on a key of another shard gets the zero reply.
func (l *Lookup) ask(ctx context.Context, db int, pipeline ...[]string) ([]reply, error) {
	replies, err := l.exchange(ctx, db, pipeline)
	if err != nil {
		l.Close()
		// The cause is flattened, so that it cannot be mistaken for an error of the target cluster.
		return nil, errors.New("read Redis at " + l.addr + ": " + err.Error())
	}
	return replies, nil
}

func (l *Lookup) exchange(ctx context.Context, db int, pipeline [][]string) (replies []reply, err error) {
	if l.conn == nil {
		l.conn, err = l.redis.dial(ctx, l.addr)
		if err != nil {
			return nil, err
		}
		l.db = 0
	}
	if db != l.db {
		if _, err := l.conn.do("SELECT", strconv.Itoa(db)); err != nil {
			return nil, err
		}
		l.db = db
	}
	for _, args := range pipeline {
		l.conn.send(args...)
	}
	if err := l.conn.out.Flush(); err != nil {
		return nil, err
	}
	for _, args := range pipeline {
		r, err := l.conn.read(0)
		if refusal, _ := errors.AsType[replyError](err); err != nil && !refusal.has("MOVED") {
			return nil, fmt.Errorf("%s: %w", args[0], err)
		}
		replies = append(replies, r)
	}
	return replies, nil
}
