package redisapi

import (
	"sync"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/roster"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

// This file has CLIENT TRACKING's REDIRECT, whose target may be connected to any node.

const errNoRedirect = resp.Error("ERR The client ID you want redirect to does not exist")

// targetState says whether a connection accepts invalidations. The values are part of the peer protocol.
type targetState int

const (
	targetMissing targetState = iota
	targetReady
	targetForbidden
	targetNotListening
)

func (s targetState) err() error {
	switch s {
	case targetReady:
		return nil
	case targetForbidden:
		return resp.Error("NOPERM the client to redirect to has another token")
	case targetNotListening:
		return resp.Error("ERR the client to redirect to must call CLIENT ID or subscribe first")
	default:
		return errNoRedirect
	}
}

// redirection is the way to a target. Either local or member is set.
type redirection struct {
	id    int64
	local *conn

	member   string
	relay    *tracking.Relay
	relaying sync.WaitGroup
}

// client returns the connection to this node that has an ID, or nil.
func (s *Server) client(id int64) *conn {
	found, _ := s.byID.Load(id)
	c, _ := found.(*conn)
	return c
}

// findTarget searches all nodes for the connection with an ID.
func (c *conn) findTarget(id int64) (*redirection, error) {
	if target := c.s.client(id); target != nil {
		return &redirection{id: id, local: target}, target.stateAsTarget(c.grant).err()
	}
	search := roster.Query{Verb: roster.Redirect, Redirection: &roster.Redirection{Target: id, Grant: c.grant}}
	member, state, err := c.s.service.Roster.Find(c.ctx, search)
	if err != nil {
		return nil, command.Rejection(err)
	}
	return &redirection{id: id, member: member, relay: tracking.NewRelay()}, targetState(state).err()
}

// stateAsTarget says whether a client with a grant may redirect to c. Any goroutine may call it.
func (c *conn) stateAsTarget(from *auth.Grant) targetState {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case from.Check(auth.Admin) != nil && !from.Equal(c.grant):
		return targetForbidden
	case c.about.resp3 && c.subs.receiver.Load() == nil:
		return targetNotListening
	}
	return targetReady
}

// start begins to relay the invalidations of v, if the target is on another node. r may be nil.
func (r *redirection) start(v *invalidations) {
	if r == nil || r.relay == nil {
		return
	}
	c := v.own.c
	send := func(b tracking.Batch) bool {
		q := roster.Query{Verb: roster.Redirect, Caller: c.about.id, Redirection: &roster.Redirection{Target: r.id, Batch: b}}
		state, answered := c.s.service.Roster.CountAt(c.ctx, r.member, q)
		if answered && targetState(state) == targetMissing && !b.IsEmpty() {
			v.reportBroken(r.id)
		}
		return answered
	}
	if !send(tracking.Batch{}) { // The target's lease must begin before the client caches anything.
		c.disconnect()
	}
	r.relaying.Go(func() {
		if !r.relay.Run(c.ctx, send) {
			c.disconnect()
		}
	})
}

// stop sends what is queued, and waits for that. r may be nil.
func (r *redirection) stop() {
	if r != nil && r.relay != nil {
		r.relay.Add(tracking.Batch{Last: true})
		r.relaying.Wait()
	}
}

// answerRedirect is the part of the target's node.
func (s *Server) answerRedirect(from int64, r *roster.Redirection) targetState {
	target := s.client(r.Target)
	if target == nil {
		return targetMissing
	}
	if r.Grant != nil {
		return target.stateAsTarget(r.Grant)
	}
	target.tracking.inbox.Received(from, r.Batch, func() { target.pushRedirected(tracking.Batch{Flush: true}) })
	if !r.IsEmpty() && !target.pushRedirected(r.Batch) {
		return targetMissing
	}
	return targetReady
}

// pushRedirected sends another client's invalidations, and reports whether c is still open. Any goroutine may call it.
func (c *conn) pushRedirected(b tracking.Batch) bool {
	channel := ""
	if c.subscribes() {
		channel = invalidationChannel
	}
	to := c.subs.receiver.Load()
	return to == nil || to.pushValue("invalidate", channel, invalidatedKeys(b))
}
