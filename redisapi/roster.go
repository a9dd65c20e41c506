package redisapi

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/roster"
)

// localClients is the server as a roster.Local. The client's node has checked the arguments of a query.
type localClients struct {
	s *Server
	// counts selects the subscribers to report. If it is nil, all are.
	counts func(*subscriber) bool
}

func (l localClients) Count(q *roster.Query) (counts []int) {
	switch q.Verb {
	case roster.Kill:
		return []int{l.s.kill(q.Args, q.Caller)}
	case roster.Unblock:
		return []int{l.s.unblock(q.Args)}
	case roster.Redirect:
		return []int{int(l.s.answerRedirect(q.Caller, q.Redirection))}
	}
	for _, channel := range q.Args {
		counts = append(counts, l.s.subscribers.count(l.counts, q.Kind, channel, q.Verb == roster.Receivers && q.Kind == channels))
	}
	return counts
}

func (l localClients) List(q *roster.Query, add func(string)) {
	if q.Verb == roster.Names {
		l.s.subscribers.names(l.counts, q, add)
	} else if chosen, err := parseClients(q.Args); err == nil {
		for _, c := range l.s.clientsWhere(func(c *conn) bool { return roster.Covers(q, c.about.id) }, chosen) {
			add(c.info())
		}
	}
}

// Info describes the node to a script, which has no connection.
func (l localClients) Info(ctx context.Context, grant *auth.Grant, sections [][]byte) string {
	c := l.s.detachedConn(ctx)
	c.grant = grant
	return infoText(c, sections)
}

// countEverywhere sends a query with one result to all nodes, and returns the sum.
func (c *conn) countEverywhere(verb roster.Verb, args [][]byte) (int64, error) {
	sums, err := c.s.service.Roster.Count(c.ctx, roster.Query{Verb: verb, Args: args, Caller: c.about.id}, 1)
	if err != nil {
		return 0, command.Rejection(err)
	}
	return int64(sums[0]), nil
}
