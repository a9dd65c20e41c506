package redisapi

import (
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// go-redis keeps dialing a failed master until it is redirected, or its map is a minute old. So after a
// master is lost, the others answer a command of each go-redis connection with an ASK that names themselves.
// The client repeats the command, and reloads its map.

const (
	// reloadWindow is go-redis's default ClusterStateReloadInterval.
	reloadWindow = time.Minute
	// A client may reload from a node that has not noticed the loss. So the prompt is repeated every
	// promptInterval, until one comes at least mapsAgreeAfter later than the loss.
	promptInterval = 250 * time.Millisecond
	mapsAgreeAfter = 2 * time.Second
)

// reloadPrompt is a connection's state for those prompts.
type reloadPrompt struct {
	last   time.Time
	asking bool // the next command has been redirected already
}

// due takes a command, and reports whether a prompt should replace its reply.
func (p *reloadPrompt) due(lostMaster time.Time) bool {
	switch {
	case p.asking:
		p.asking = false
	case !lostMaster.IsZero() && p.last.Sub(lostMaster) < mapsAgreeAfter:
		return time.Since(lostMaster) < timelimit.Of(reloadWindow) && time.Since(p.last) >= promptInterval
	}
	return false
}

func asking(c *conn, _ [][]byte) error {
	c.router.reload.asking = true
	c.out.OK()
	return nil
}

// reloadRedirect returns the ASK that replaces a valid command on a cluster port, or nil. Earlier commands must have
// been dispatched, so it is not for those that are read ahead.
func (sr *slotRouter) reloadRedirect(r *row, args [][]byte) error {
	if !strings.HasPrefix(sr.c.about.lib, "go-redis") {
		return nil
	}
	slot, hasKey := firstSlot(r, args)
	if !hasKey {
		return nil
	}
	m := sr.c.s.shardMap.Current()
	if !sr.reload.due(m.Changed) || len(m.Shards) == 0 {
		return nil
	}
	master := m.ShardOf(slot).Master
	isMaster := master.Node == m.Self && master.Port == sr.c.port.inShard()
	if !isMaster || !sr.mayRedirect(r) {
		return nil
	}
	sr.reload.last = time.Now()
	return resp.Error(fmt.Sprintf("ASK %d %s", slot, master.Addr))
}

func firstSlot(r *row, args [][]byte) (slot int, hasKey bool) {
	for key := range r.Keys.Of(args) {
		return keyhash.Slot(string(key)), true
	}
	return 0, false
}

// mayRedirect reports whether a command has the same effect if the client repeats it on another connection.
// In a pipeline, that holds only for the last.
func (sr *slotRouter) mayRedirect(r *row) bool {
	inTransaction := sr.c.tx.queuing() || sr.c.session.Watched.Any() || r.flags&notQueued != 0
	mayBlock := r.data != nil && r.data.Timeout != nil // the repetition would lack its longer read timeout
	stateful := sr.c.session.DB != 0 || sr.c.repliesOff || sr.c.skipReply
	if inTransaction || mayBlock || stateful {
		return false
	}
	return sr.c.pipelineIsComplete()
}
