package top

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The limits of a query's lists.
const (
	MaxLimit        = 100
	MaxSlowLogLimit = 1000

	askTimeout    = 2 * time.Second
	lengthTimeout = 250 * time.Millisecond
	// maxAsking bounds the queries that one node sends at a time, and so their memory and CPU.
	maxAsking = 4
)

// peers reaches the monitors of the other members; see [node.Asker].
type peers interface {
	Members() []string
	Ask(ctx context.Context, member string, q query) (report, error)
}

const question peer.Question[query, report] = "top"

// Attach connects the monitor to those of the other members. It must be called before n runs.
func (m *Monitor) Attach(n *node.Node) {
	question.Register(n.Answers(), m.serve)
	m.peers = askerOf(n)
}

func askerOf(n *node.Node) node.Asker[query, report] {
	return node.Asker[query, report]{From: n, Question: question, WhileResponsive: true}
}

// serve answers another member's query.
func (m *Monitor) serve(ctx context.Context, q query) (report, error) {
	q.Limit = min(max(q.Limit, 1), MaxSlowLogLimit)
	return *m.report(ctx, &q), nil
}

// ask returns the report of each member, by name. One that does not answer in time is Missing.
func (m *Monitor) ask(ctx context.Context, q *query) []*report {
	select {
	case m.asking <- struct{}{}:
		defer func() { <-m.asking }()
	case <-ctx.Done(): // nobody will read the answer
		return nil
	}
	names := []string{m.name}
	var reachable []string
	if m.peers != nil {
		reachable = m.peers.Members()
		names = slices.Concat(names, reachable, m.Members())
	}
	slices.Sort(names)
	names = slices.Compact(names)
	opts := ask.Options[string]{Timeout: timelimit.Of(askTimeout)}
	replies := ask.All(ctx, names, opts, func(ctx context.Context, name string) (*report, error) {
		if name == m.name {
			return m.report(ctx, q), nil
		}
		if !slices.Contains(reachable, name) {
			return nil, nil
		}
		answer, err := m.peers.Ask(ctx, name, *q)
		if err != nil {
			return nil, err
		}
		return &answer, nil
	})
	reports := make([]*report, len(replies))
	for i, reply := range replies {
		reports[i] = reply.Answer
		if reply.Answer == nil {
			reports[i] = &report{Node: client.NodeLoad{Name: reply.Member, Missing: true}}
		}
	}
	return reports
}

// Top returns the cluster's load, as far as the client may see it. Keys need the read permission, and
// other clients' addresses and names the admin permission.
func (m *Monitor) Top(ctx context.Context, g *auth.Grant, limit int) *client.Top {
	reports := m.ask(ctx, &query{Limit: limit, Prefix: g.Prefix, NoKeys: g.Check(auth.Read) != nil})
	t := &client.Top{
		Time: time.Now().UTC(), HotKeys: []client.HotKey{}, LargeKeys: []client.LargeKey{},
		SlowCommands: []client.SlowCommand{}, Blocked: []client.BlockedClient{},
	}
	ops := 0.0
	var holders []holder
	for _, r := range reports {
		ops += r.Node.OpsPerSecond
		t.Nodes = append(t.Nodes, r.Node)
		t.HotKeys = append(t.HotKeys, r.Hot...)
		t.LargeKeys = append(t.LargeKeys, r.Large...)
		holders = append(holders, r.Holders...)
		t.SlowCommands = append(t.SlowCommands, r.Slow...)
		t.Blocked = append(t.Blocked, r.Blocked...)
	}
	t.HotKeys = merge(t.HotKeys, func(k *client.HotKey) identity { return identify(k.KeyName) },
		func(sum, k *client.HotKey) { sum.OpsPerSecond += k.OpsPerSecond })
	t.HotKeys = largest(t.HotKeys, limit, func(k *client.HotKey) float64 { return k.OpsPerSecond })
	for i := range t.HotKeys {
		t.HotKeys[i].Share = min(1, t.HotKeys[i].OpsPerSecond/ops)
	}
	t.LargeKeys = merge(t.LargeKeys, func(k *client.LargeKey) identity { return identify(k.KeyName) }, func(sum, k *client.LargeKey) {
		if k.Bytes > sum.Bytes {
			*sum = *k
		}
	})
	t.LargeKeys = largest(t.LargeKeys, limit, func(k *client.LargeKey) float64 { return float64(k.Bytes) })
	m.countElements(ctx, t.LargeKeys)
	t.SlowCommands = slowest(t.SlowCommands, limit)
	t.Blocked = largest(t.Blocked, limit, func(b *client.BlockedClient) float64 { return b.Seconds })
	holders = largest(holders, findingsPerKind, func(h *holder) float64 { return float64(h.Bytes) / float64(h.Size) })
	if g.Check(auth.Admin) != nil {
		for i, h := range holders {
			holders[i].Largest = client.Caller{Node: h.Largest.Node}
		}
		for i, c := range t.SlowCommands {
			t.SlowCommands[i].Caller = client.Caller{Node: c.Node}
		}
		for i, b := range t.Blocked {
			t.Blocked[i].Caller = client.Caller{Node: b.Node}
		}
	}
	t.Findings = findings(t, reports, holders)
	return t
}

// countElements fills in the lengths that the members could not read from their own stores. It leaves out those
// that take longer than lengthTimeout, because top must answer while the cluster is slow.
func (m *Monitor) countElements(ctx context.Context, keys []client.LargeKey) {
	if m.Length == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(lengthTimeout))
	defer cancel()
	type answer struct {
		index  int
		length int64
	}
	answers := make(chan answer, len(keys))
	asked := 0
	for i, key := range keys {
		if key.Elements == 0 && key.Type != "string" {
			asked++
			go func() { answers <- answer{i, m.Length(ctx, key)} }() // a read from a stuck disk ignores ctx
		}
	}
	for range asked {
		select {
		case a := <-answers:
			keys[a.index].Elements = a.length
		case <-ctx.Done():
			return
		}
	}
}

// SlowLogs returns the newest entries of all nodes' slow logs. The client needs the admin permission.
func (m *Monitor) SlowLogs(ctx context.Context, g *auth.Grant, limit int) (*client.SlowLog, error) {
	if err := g.Check(auth.Admin); err != nil {
		return nil, err
	}
	log := &client.SlowLog{Entries: []client.SlowEntry{}}
	for _, r := range m.ask(ctx, &query{Limit: limit, SlowLog: true, NoKeys: g.CheckListing(nil) != nil}) {
		log.Entries = append(log.Entries, r.Entries...)
		if r.Node.Missing {
			log.Missing = append(log.Missing, r.Node.Name)
		}
	}
	slices.SortStableFunc(log.Entries, func(a, b client.SlowEntry) int { return b.Time.Compare(a.Time) })
	log.Entries = log.Entries[:min(limit, len(log.Entries))]
	return log, nil
}

type identity struct {
	db  int
	key string
}

func identify(k client.KeyName) identity { return identity{k.DB, k.RawKey()} }

// slowest sums up the calls of each command or script. Those that have run longest come first, because
// the others may only have waited for them.
func slowest(all []client.SlowCommand, limit int) []client.SlowCommand {
	all = merge(all, func(c *client.SlowCommand) string { return label(c.Command, c.Script) }, func(sum, c *client.SlowCommand) {
		if c.MaxMillis > sum.MaxMillis {
			sum.Command = c.Command
			sum.KeyName = c.KeyName
			sum.Caller = c.Caller
			sum.MaxMillis = c.MaxMillis
		}
		sum.Calls += c.Calls
		sum.InFlight += c.InFlight
		p := &sum.Phases
		p.Memory += c.Phases.Memory
		p.Executor += c.Phases.Executor
		p.Running += c.Phases.Running
		p.Replicas += c.Phases.Replicas
	})
	return largest(all, limit, func(c *client.SlowCommand) float64 { return c.MaxMillis + c.Phases.Running })
}

// merge combines the items that have the same identity.
func merge[T any, K comparable](items []T, id func(*T) K, combine func(sum, item *T)) []T {
	merged := items[:0]
	index := map[K]int{}
	for _, it := range items {
		if at, found := index[id(&it)]; found {
			combine(&merged[at], &it)
		} else {
			index[id(&it)] = len(merged)
			merged = append(merged, it)
		}
	}
	return merged
}

func largest[T any](items []T, limit int, size func(*T) float64) []T {
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(size(&b), size(&a)) })
	return items[:min(limit, len(items))]
}
