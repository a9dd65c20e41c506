package command

import (
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// properties builds a map whose keys are constants.
type properties []resp.Value

func (p properties) add(name string, value resp.Value) properties {
	return append(p, resp.String(name), value)
}

// describe returns a map, and accounts for its memory.
func (m *meter) describe(p properties) resp.Value {
	m.add(len(p)/2, 0)
	return resp.Map(p...)
}

func intOrNull(n int64, known bool) resp.Value {
	if !known {
		return resp.Null()
	}
	return resp.Int(n)
}

// addProgress adds the position of a group.
func (p properties) addProgress(progress *stream.Progress, g stream.Group) properties {
	return p.add("last-delivered-id", idReply(g.LastID)).
		add("entries-read", intOrNull(g.EntriesRead, g.EntriesRead != stream.Unknown)).
		add("lag", intOrNull(progress.Lag(g)))
}

// parseFullCount parses FULL [COUNT count], and returns the limit on each list in the reply.
func parseFullCount(args [][]byte) (int64, error) {
	const defaultCount = 10
	switch options := args[3:]; {
	case len(options) == 1 && isOption(options[0], "FULL"):
		return defaultCount, nil
	case len(options) != 3 || !isOption(options[0], "FULL") || !isOption(options[1], "COUNT"):
		return 0, subcommandSyntaxError("XINFO", args)
	}
	switch count, err := ParseInt(args[5]); {
	case count < 0:
		return defaultCount, nil
	case count == 0:
		return noLimit, err
	default:
		return count, nil
	}
}

func xInfoStream(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openExisting(ks, args[2], errNoSuchKey)
	if err != nil {
		return resp.Null(), err
	}
	m := &meter{ks: ks}
	progress := s.Progress()
	entries := s.AllEntries()
	units := (entries.Len() + trimUnit - 1) / trimUnit // there is no radix tree, but clients parse its size
	p := properties{}.add("length", resp.Int(entries.Len())).
		add("radix-tree-keys", resp.Int(units)).
		add("radix-tree-nodes", resp.Int(units+1)).
		add("last-generated-id", idReply(s.LastID)).
		add("max-deleted-entry-id", idReply(s.MaxDeletedID)).
		add("entries-added", resp.Int(s.EntriesAdded)).
		add("recorded-first-entry-id", idReply(progress.FirstID))
	if len(args) == 3 {
		first := resp.Null()
		last := resp.Null()
		if entries.Len() > 0 {
			first = m.entry(entries.At(0))
			last = m.entry(entries.At(entries.Len() - 1))
		}
		p = p.add("groups", resp.Int(s.Groups().Len())).add("first-entry", first).add("last-entry", last)
		return resp.Map(p...), nil
	}
	count, err := parseFullCount(args)
	if err != nil {
		return resp.Null(), err
	}
	p = p.add("entries", resp.Array(showAll(m, entries.Head(count), m.entry)...))
	groups := showAll(m, s.Groups(), func(g stream.Group) resp.Value {
		return m.describe(properties{}.add("name", resp.Bulk(g.Name)).addProgress(&progress, g).addDeliveries(m, s, g, count))
	})
	return resp.Map(p.add("groups", resp.Array(groups...))...), nil
}

// addDeliveries adds a group's pending entries and consumers, for XINFO STREAM FULL.
func (p properties) addDeliveries(m *meter, s streamKey, g stream.Group, count int64) properties {
	all := s.PendingIn(g.Name, stream.ID{}, stream.MaxID)
	pending := showAll(m, all.Head(count), func(p stream.Pending) resp.Value {
		m.add(1, len(p.Consumer))
		return resp.Array(idReply(p.ID), resp.Bulk(p.Consumer), resp.Int(p.DeliveredAt), resp.Int(p.Deliveries))
	})
	counts := m.pendingCounts(s, g.Name)
	consumers := showAll(m, s.Consumers(g.Name), func(c stream.Consumer) resp.Value {
		var owned stream.Range[stream.Pending]
		if counts[string(c.Name)] > 0 {
			owned = s.PendingFor(g.Name, c.Name, stream.ID{}, stream.MaxID)
		}
		pending := showAll(m, owned.Head(count), func(p stream.Pending) resp.Value {
			return resp.Array(idReply(p.ID), resp.Int(p.DeliveredAt), resp.Int(p.Deliveries))
		})
		return m.describe(properties{}.add("name", resp.Bulk(c.Name)).
			add("seen-time", resp.Int(c.SeenAt)).
			add("active-time", resp.Int(c.ActiveAt)).
			add("pel-count", resp.Int(owned.Len())).
			add("pending", resp.Array(pending...)))
	})
	return p.add("pel-count", resp.Int(all.Len())).add("pending", resp.Array(pending...)).add("consumers", resp.Array(consumers...))
}

// pendingCounts returns the number of pending entries by consumer.
func (m *meter) pendingCounts(s streamKey, group []byte) map[string]int {
	counts := map[string]int{}
	for name, pending := range s.Owners(group) {
		m.add(1, len(name))
		counts[string(name)] = pending
	}
	return counts
}

func xInfoGroups(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openExisting(ks, args[2], errNoSuchKey)
	if err != nil {
		return resp.Null(), err
	}
	m := &meter{ks: ks}
	progress := s.Progress()
	groups := showAll(m, s.Groups(), func(g stream.Group) resp.Value {
		return m.describe(properties{}.add("name", resp.Bulk(g.Name)).
			add("consumers", resp.Int(s.Consumers(g.Name).Len())).
			add("pending", resp.Int(s.PendingIn(g.Name, stream.ID{}, stream.MaxID).Len())).
			addProgress(&progress, g))
	})
	return resp.Array(groups...), nil
}

func xInfoConsumers(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openSubcommandGroup(ks, args, errNoSuchKey)
	if err != nil {
		return resp.Null(), err
	}
	m := &meter{ks: ks}
	counts := m.pendingCounts(s, args[3])
	consumers := showAll(m, s.Consumers(args[3]), func(c stream.Consumer) resp.Value {
		inactive := int64(stream.Unknown)
		if c.ActiveAt != stream.Unknown {
			inactive = elapsed(c.ActiveAt, ks.Now())
		}
		return m.describe(properties{}.add("name", resp.Bulk(c.Name)).
			add("pending", resp.Int(counts[string(c.Name)])).
			add("idle", resp.Int(elapsed(c.SeenAt, ks.Now()))).
			add("inactive", resp.Int(inactive)))
	})
	return resp.Array(consumers...), nil
}
