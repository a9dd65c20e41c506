package command

import (
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// streamReader defines XREAD, or XREADGROUP if access is Modify.
func streamReader(name string, arity int, access Access, summary string) Command {
	parse := func(args [][]byte, now int64) (*readCall, error) {
		c := &readCall{name: name, grouped: access == Modify, count: noLimit}
		return c, c.parse(args[1:], now)
	}
	cmd := define(name, arity, Keys{Streams: true}, access, failable(func(ks Keyspace, args [][]byte) (resp.Value, error) {
		c, err := parse(args, ks.Now())
		if err != nil {
			return resp.Null(), err
		}
		return c.run(ks, args)
	}), summary)
	cmd.Timeout = func(args [][]byte, now int64) (time.Duration, bool) {
		c, err := parse(args, now)
		return c.wait, err == nil && c.blocks
	}
	return cmd
}

// readCall holds the arguments of XREAD or XREADGROUP.
type readCall struct {
	name            string
	grouped         bool
	group, consumer []byte
	hasGroup, noAck bool
	count           int64
	blocks          bool
	wait            time.Duration
	keys, ids       [][]byte
}

func (c *readCall) parse(args [][]byte, now int64) error {
	for len(args) > 0 && (len(args) == 1 || !isOption(args[0], "STREAMS")) {
		used, err := c.parseOption(args, now)
		if err != nil {
			return err
		}
		args = args[used:]
	}
	switch {
	case len(args) == 0:
		return ErrSyntax
	case len(args)%2 == 0:
		newest := '$'
		if c.grouped {
			newest = '>'
		}
		return resp.Error(fmt.Sprintf("ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified.", c.name, newest))
	case c.grouped && !c.hasGroup:
		return resp.Error("ERR Missing GROUP option for XREADGROUP")
	}
	n := len(args) / 2
	c.keys = slices.Clip(args[1 : 1+n])
	c.ids = args[1+n:]
	return nil
}

// parseOption reads one option, and returns how many arguments it has.
func (c *readCall) parseOption(args [][]byte, now int64) (used int, err error) {
	switch {
	case len(args) > 1 && isOption(args[0], "COUNT"):
		if c.count, err = ParseInt(args[1]); c.count <= 0 {
			c.count = noLimit
		}
		return 2, err
	case len(args) > 1 && isOption(args[0], "BLOCK"):
		millis, err := ParseInt(args[1])
		if err != nil {
			return 0, resp.Error("ERR timeout is not an integer or out of range")
		}
		c.blocks = true
		c.wait, err = checkTimeout(millis, now)
		return 2, err
	case len(args) > 2 && isOption(args[0], "GROUP"):
		c.group = args[1]
		c.consumer = args[2]
		c.hasGroup = true
		return 3, c.requireGrouped("GROUP")
	case isOption(args[0], "NOACK"):
		c.noAck = true
		return 1, c.requireGrouped("NOACK")
	}
	return 0, ErrSyntax
}

func (c *readCall) requireGrouped(option string) error {
	if c.grouped {
		return nil
	}
	return resp.Error("ERR The " + option + " option is only supported by XREADGROUP. You called XREAD instead.")
}

// readSource is one of the streams that a call reads.
type readSource struct {
	streamKey
	after stream.ID // with a group, stream.MaxID asks for entries that were never delivered
}

// open returns a source for each key. Those of a repeated key share their stream.
func (c *readCall) open(ks Keyspace) ([]readSource, error) {
	if err := reserve(ks, 2*int64(len(c.keys)), 0); err != nil {
		return nil, err
	}
	sources := make([]readSource, len(c.keys))
	opened := map[string]streamKey{}
	for i, key := range c.keys {
		s, ok := opened[string(key)]
		var err error
		if !ok {
			s, err = openStream(ks, key)
		}
		if isWrongType(err) && !c.grouped && woken(ks) {
			continue // XREAD keeps waiting for the key to become a stream
		}
		if err != nil {
			return nil, err
		}
		opened[string(key)] = s
		sources[i].streamKey = s
		if sources[i].after, err = c.resolve(s, c.ids[i]); err != nil {
			return nil, err
		}
	}
	return sources, nil
}

// resolve returns the ID after which a stream is read.
func (c *readCall) resolve(s streamKey, text []byte) (stream.ID, error) {
	if c.grouped {
		if _, ok := s.Group(c.group); !ok {
			return stream.ID{}, resp.Error(string(noKeyOrGroup(s.object.key, c.group)) + " in XREADGROUP with GROUP option")
		}
	}
	switch symbol := string(text); {
	case symbol == ">" && c.grouped:
		return stream.MaxID, nil
	case symbol == ">":
		return stream.ID{}, resp.Error("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
	case symbol != "$" && symbol != "+":
		return parseID(text)
	case c.grouped:
		return stream.ID{}, resp.Error(fmt.Sprintf("ERR The %s ID is meaningless in the context of XREADGROUP: you want to read the history of "+
			"this consumer by specifying a proper ID, or use the > ID to get new messages. The %[1]s ID would just return an empty result set.", symbol))
	case symbol == "+":
		if last := s.AllEntries().Tail(1); last.Len() > 0 {
			id, _ := last.At(0).ID.Previous()
			return id, nil
		}
	}
	return s.LastID, nil
}

func (c *readCall) run(ks Keyspace, args [][]byte) (resp.Value, error) {
	sources, err := c.open(ks)
	if err != nil {
		return resp.Null(), err
	}
	read := c.read
	if c.grouped {
		read = c.readGroup
	}
	if reply, found := read(ks, sources); found {
		return reply, nil
	}
	if w := ks.Waiter(); w != nil && c.blocks {
		w.Block(c.keys, c.classes(sources), c.pinned(args, sources))
	}
	return resp.NullArray(), nil
}

// read returns the reply of XREAD, if any stream has entries.
func (c *readCall) read(ks Keyspace, sources []readSource) (reply resp.Value, found bool) {
	var keys [][]byte
	var ranges []stream.Range[stream.Entry]
	count := 0
	for i, s := range sources {
		if !s.exists {
			continue
		}
		if entries := s.After(s.after).Head(c.count); entries.Len() > 0 {
			keys = append(keys, c.keys[i])
			ranges = append(ranges, entries)
			count += entries.Len()
		}
	}
	if count == 0 {
		return reply, false
	}
	return buildReply(&meter{ks: ks}, count*usualEntryBytes, func(b *resp.Builder) {
		b.NestedMap(len(keys))
		for i, key := range keys {
			b.NestedPair()
			b.Bulk(key)
			addEntries(b, ranges[i], head)
		}
	}), true
}

// readGroup runs XREADGROUP, and returns its reply if there is one.
func (c *readCall) readGroup(ks Keyspace, sources []readSource) (reply resp.Value, found bool) {
	var items []resp.Value
	m := &meter{ks: ks}
	for i, s := range sources {
		var entries []resp.Value
		history := s.after != stream.MaxID
		if history {
			entries = c.redeliver(m, s)
		} else {
			entries = c.deliver(m, s)
		}
		if history || len(entries) > 0 {
			items = append(items, resp.Bulk(c.keys[i]), resp.Array(entries...))
		}
	}
	saveSources(ks, sources)
	return resp.NestedMap(items...), len(items) > 0
}

// saveSources saves each stream once, even if its key is repeated.
func saveSources(ks Keyspace, sources []readSource) {
	for _, s := range sources[1:] {
		s.prepare(ks)
	}
	saved := map[*object]bool{}
	for _, s := range sources {
		if !saved[s.object] {
			saved[s.object] = true
			s.save(ks)
		}
	}
}

// classes returns what decides whether a blocked call finds entries: its group, or else its position.
func (c *readCall) classes(sources []readSource) []string {
	classes := make([]string, len(sources))
	for i, s := range sources {
		classes[i] = "group " + string(c.group)
		if !c.grouped {
			classes[i] = "after " + string(s.after.Append(nil))
		}
	}
	return classes
}

// pinned returns args with each $ replaced by the ID that it stands for now.
func (c *readCall) pinned(args [][]byte, sources []readSource) [][]byte {
	args = slices.Clone(args)
	ids := args[len(args)-len(sources):]
	for i, s := range sources {
		if string(ids[i]) == "$" {
			ids[i] = s.after.Append(nil)
		}
	}
	return args
}

// deliver returns entries that the group has not seen, and makes them pending for the consumer.
func (c *readCall) deliver(m *meter, s readSource) []resp.Value {
	g, _ := s.Group(c.group)
	now := m.ks.Now()
	progress := s.Progress()
	entries := showAll(m, s.After(g.LastID).Head(c.count), func(e stream.Entry) resp.Value {
		progress.Advance(&g, e.ID)
		if !c.noAck {
			m.assign(s.streamKey, stream.Pending{Group: c.group, Consumer: c.consumer, ID: e.ID, DeliveredAt: now, Deliveries: 1})
		}
		return m.entry(e)
	})
	s.Put(g)
	s.touch(m.ks, c.group, c.consumer, len(entries) > 0 && !c.noAck)
	return entries
}

// redeliver returns the consumer's pending entries. Deleted ones have no fields.
func (c *readCall) redeliver(m *meter, s readSource) []resp.Value {
	now := m.ks.Now()
	s.touch(m.ks, c.group, c.consumer, false)
	low, _ := s.after.Next()
	return showAll(m, s.PendingFor(c.group, c.consumer, low, stream.MaxID).Head(c.count), func(p stream.Pending) resp.Value {
		e, ok := s.Entry(p.ID)
		if !ok {
			return resp.Array(idReply(p.ID), resp.NullArray())
		}
		p.DeliveredAt = now
		p.Deliveries = stream.Increment(p.Deliveries)
		m.assign(s.streamKey, p)
		return m.entry(e)
	})
}

// assign stores a pending entry, and accounts for its two elements, which repeat the names.
func (m *meter) assign(s streamKey, p stream.Pending) {
	m.add(2, 4*(len(p.Group)+len(p.Consumer)))
	s.Assign(p)
}
