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

// Any member of a Redis Cluster says who has a slot, when it is asked for a key of that (Redis
// Cluster specification, "Redirection and resharding"). A store uses few slots, so it needs
// no other map:
//
//   - A command goes to the member that had its slot last.
//   - Where none is known, or that member has failed, it goes to the member that has
//     answered last. So a replica is found that has taken over.
//   - MOVED names the slot's member from now on, and ASK one for this command alone.

// maxHops is how many members a command is sent to in one exchange.
const maxHops = 4

// cluster is the connections to a Redis Cluster. It is safe for concurrent use.
type cluster struct {
	dial dialFunc

	mu        sync.Mutex      // guards what follows, and the members' ranks
	members   []*member       // all that were ever named
	owners    map[int]*member // by slot
	exchanges int64
}

// member is a server of a Cluster.
type member struct {
	*pool
	// rank is the number of its last exchange, negative where that failed. So the highest
	// is that of who has answered last, or else was never asked, or else failed longest ago.
	rank int64
}

// routes says which commands go to which member.
type routes map[*member][]*command

func newCluster(seeds []string, dial dialFunc) *cluster {
	c := &cluster{dial: dial, owners: make(map[int]*member)}
	for _, addr := range seeds {
		c.member(addr)
	}
	return c
}

// member returns the member at an address. The caller holds mu.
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

// anyone is best for who does not hold mu.
func (c *cluster) anyone() *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.best()
}

// exchange sends each command to the member that has its key, and to all members at once.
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

// ask is an exchange with one member, which is ranked by it.
func (c *cluster) ask(ctx context.Context, m *member, commands ...*command) {
	late := ctx.Err() != nil
	err := m.exchange(ctx, commands)
	if late || errors.Is(err, context.Canceled) {
		return // no fault of the member
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exchanges++
	m.rank = c.exchanges
	// One that is cut off from the others answers, but does not know who has taken over.
	// One that loads its data does not name the masters.
	if err != nil || says(commands[0].err, "CLUSTERDOWN") || says(commands[0].err, "LOADING") {
		m.rank = -c.exchanges
	}
}

// route returns where commands go first.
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

// redirect returns where those commands go next whose answer is another member.
func (c *cluster) redirect(last routes) routes {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(routes)
	for from, commands := range last {
		for _, one := range commands {
			one.asking = says(one.err, "ASK ")
			if !one.asking && !says(one.err, "MOVED ") {
				continue
			}
			words := strings.Fields(one.err.Error()) // MOVED 3999 127.0.0.1:6381
			m := c.member(resolve(words[len(words)-1], from.addr))
			if m == from {
				m.dropIdle() // its name leads to another machine now
			}
			if !one.asking {
				c.owners[keyhash.Slot(one.key)] = m
			}
			next[m] = append(next[m], one)
		}
	}
	return next
}

// resolve returns the address that the member at from means by named. Redis writes IPv6
// without brackets. No host, or the loopback of another machine, means the host of from.
// A server with only a TLS port may name port 0. That means the port of from.
func resolve(named, from string) string {
	colon := strings.LastIndexByte(named, ':')
	host, port := strings.Trim(named[:max(colon, 0)], "[]"), named[colon+1:]
	own, ownPort, _ := net.SplitHostPort(from) // it was connected to
	if host == "" || isLoopback(host) && !isLoopback(own) {
		host = own
	}
	if port == "0" {
		port = ownPort
	}
	return net.JoinHostPort(host, port)
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// masters asks one member for all that have slots.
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
			m := c.member(resolve(host+":"+strconv.Itoa(port), from.addr)) // a replica may be all that is left one day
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
