package rediskv

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// A member of a Redis Cluster that is asked for a key it does not own redirects the client to the slot's
// owner (Redis Cluster specification, "Redirection and resharding"). A store uses few slots, so it learns
// their owners from redirects instead of loading the slot map:
//
//   - A command goes to the last known owner of its slot.
//   - If the owner is unknown or has failed, the command goes to the member that replied most recently. This
//     is how a promoted replica is found after a failover.
//   - MOVED updates the slot's owner, while ASK redirects only that one command.

// maxHops is the maximum number of times that one exchange sends a command while following redirects.
const maxHops = 4

// cluster routes commands to the members of a Redis Cluster. It is safe for concurrent use.
type cluster struct {
	dial dialFunc

	mu        sync.Mutex      // guards what follows, and the members' ranks
	members   []*member       // every server seen so far in the URL, a redirect or CLUSTER SLOTS
	owners    map[int]*member // the last known owner of each slot
	exchanges int64
}

// member is a server of a Cluster.
type member struct {
	*pool
	// rank is the sequence number of the member's latest exchange, negated if that failed. The member that
	// replied most recently therefore ranks highest. Members that were never contacted rank below all that
	// replied, and the one that failed most recently ranks lowest.
	rank int64
}

// routes maps each member to the commands to send to it.
type routes map[*member][]*command

func newCluster(seeds []string, dial dialFunc) *cluster {
	c := &cluster{dial: dial, owners: make(map[int]*member)}
	for _, addr := range seeds {
		c.member(addr)
	}
	return c
}

// member returns the member at addr, and adds it if it is new. The caller must hold mu.
func (c *cluster) member(addr string) *member {
	if i := slices.IndexFunc(c.members, func(m *member) bool { return m.addr == addr }); i >= 0 {
		return c.members[i]
	}
	m := &member{pool: newPool(addr, c.dial)}
	c.members = append(c.members, m)
	return m
}

// best returns the member that is most likely to answer. The caller holds mu.
func (c *cluster) best() *member {
	return slices.MaxFunc(c.members, func(a, b *member) int { return cmp.Compare(a.rank, b.rank) })
}

// pickMember returns the member that is most likely to answer. The caller must not hold mu.
func (c *cluster) pickMember() *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.best()
}

// exchange sends each command to the member that owns its key, and follows redirects. It contacts the members
// in parallel.
func (c *cluster) exchange(ctx context.Context, commands []*command) {
	next := c.route(commands)
	for hop := 0; hop < maxHops && len(next) > 0; hop++ {
		var asked sync.WaitGroup
		for m, commands := range next {
			if len(next) == 1 {
				c.ask(ctx, m, commands...)
			} else {
				asked.Go(func() { c.ask(ctx, m, commands...) })
			}
		}
		asked.Wait()
		next = c.redirect(next)
	}
}

// ask sends commands to one member, and updates the member's rank according to the outcome.
func (c *cluster) ask(ctx context.Context, m *member, commands ...*command) {
	late := ctx.Err() != nil
	err := m.exchange(ctx, commands)
	if late || errors.Is(err, context.Canceled) {
		return // The caller gave up, which says nothing about the member.
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exchanges++
	m.rank = c.exchanges
	// Two replies also count as failures. A member that is partitioned from the others (CLUSTERDOWN) does not
	// know who has taken over, and one that is loading its data does not list the masters.
	if err != nil || isRedisError(commands[0].err, "CLUSTERDOWN") || isRedisError(commands[0].err, "LOADING") {
		m.rank = -c.exchanges
	}
}

// route chooses the first member to try for each command.
func (c *cluster) route(commands []*command) routes {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := make(routes)
	for _, one := range commands {
		slot := keyhash.Slot(one.key)
		m := c.owners[slot]
		if m == nil || m.rank < 0 {
			m = c.best()
			c.owners[slot] = m
		}
		one.asking = false
		first[m] = append(first[m], one)
	}
	return first
}

// redirect returns the new destinations of the commands that got a MOVED or ASK reply.
func (c *cluster) redirect(last routes) routes {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(routes)
	for from, commands := range last {
		for _, one := range commands {
			one.asking = isRedisError(one.err, "ASK ")
			if !one.asking && !isRedisError(one.err, "MOVED ") {
				continue
			}
			fields := strings.Fields(one.err.Error()) // MOVED 3999 127.0.0.1:6381
			m := c.member(resolve(fields[len(fields)-1], from.addr))
			if m == from {
				m.dropIdle() // A redirect to itself means that its hostname now resolves to another machine.
			}
			if !one.asking {
				c.owners[keyhash.Slot(one.key)] = m
			}
			next[m] = append(next[m], one)
		}
	}
	return next
}

// resolve converts named, an address reported by the member at from, into one that can be dialed. Redis
// writes IPv6 addresses without brackets. An empty host, or a loopback host reported by a remote member, is
// replaced with from's host. Port 0, which a TLS-only server may report, is replaced with from's port.
func resolve(named, from string) string {
	colon := strings.LastIndexByte(named, ':')
	host := strings.Trim(named[:max(colon, 0)], "[]")
	port := named[colon+1:]
	own, ownPort, _ := net.SplitHostPort(from) // from was dialed, so it is well formed.
	isRemoteLoopback := isLoopback(host) && !isLoopback(own)
	if host == "" || isRemoteLoopback {
		host = own
	}
	if port == "0" {
		port = ownPort
	}
	return net.JoinHostPort(host, port)
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// masters asks the given member for the list of masters that own slots.
func (c *cluster) masters(ctx context.Context, from *member) ([]*member, error) {
	list := &command{name: "CLUSTER", args: []any{"SLOTS"}}
	c.ask(ctx, from, list)
	ranges, err := redis.Values(list.result())
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var masters []*member
	for _, r := range ranges {
		fields, _ := r.([]any) // first slot, last slot, master, replicas
		for i := 2; i < len(fields); i++ {
			var host string
			var port int
			server, _ := fields[i].([]any)
			if _, err := redis.Scan(server, &host, &port); err != nil {
				return nil, err
			}
			// Register replicas too, because later they may be the only members still reachable.
			m := c.member(resolve(host+":"+strconv.Itoa(port), from.addr))
			if i == 2 && !slices.Contains(masters, m) {
				masters = append(masters, m)
			}
		}
	}
	return masters, nil
}

func (c *cluster) close() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		err = errors.Join(err, m.conns.Close())
	}
	return err
}
