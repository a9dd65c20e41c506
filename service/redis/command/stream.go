package command

import (
	"fmt"
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

const (
	errStreamID = resp.Error("ERR Invalid stream ID specified as stream command argument")

	// noLimit is the count of a command without COUNT.
	noLimit = math.MaxInt64
)

func streamCommands() []Command {
	return []Command{
		define("xadd", -5, oneKey, Modify, failable(xAdd), "Appends an entry to a stream."),
		define("xtrim", -4, oneKey, Modify, failable(xTrim), "Removes the oldest entries of a stream."),
		define("xdel", -3, oneKey, Modify, failable(xDel), "Removes entries from a stream."),
		define("xsetid", -3, oneKey, Modify, failable(xSetID), "Sets the last ID and the counters of a stream."),
		define("xlen", 2, oneKey, Read, failable(xLen), "Counts the entries of a stream."),
		define("xrange", -4, oneKey, Read, xRange(head), "Returns a range of a stream."),
		define("xrevrange", -4, oneKey, Read, xRange(tail), "Returns a range of a stream in reverse order."),
		streamReader("xread", -4, Read, "Returns the entries after an ID, or waits for one."),
		streamReader("xreadgroup", -7, Modify, "Delivers entries to a consumer of a group, or waits for one."),
		define("xack", -4, oneKey, Modify, failable(xAck), "Acknowledges pending entries."),
		define("xpending", -3, oneKey, Read, failable(xPending), "Returns the pending entries of a group."),
		define("xclaim", -6, oneKey, Modify, failable(xClaim), "Transfers pending entries to a consumer.").namingKey(),
		define("xautoclaim", -6, oneKey, Modify, failable(xAutoClaim), "Finds idle pending entries and transfers them to a consumer.").namingKey(),
		define("xgroup|create", -5, subKey, Modify, failable(xGroupCreate), "Creates a consumer group."),
		define("xgroup|setid", -5, subKey, Modify, failable(xGroupSetID), "Sets the last delivered ID of a group."),
		define("xgroup|destroy", 4, subKey, Modify, failable(xGroupDestroy), "Removes a consumer group."),
		define("xgroup|createconsumer", 5, subKey, Modify, failable(xGroupCreateConsumer), "Adds a consumer to a group."),
		define("xgroup|delconsumer", 5, subKey, Modify, failable(xGroupDelConsumer), "Removes a consumer and its pending entries."),
		define("xinfo|stream", -3, subKey, Read, failable(xInfoStream), "Describes a stream."),
		define("xinfo|groups", 3, subKey, Read, failable(xInfoGroups), "Describes the consumer groups of a stream."),
		define("xinfo|consumers", 4, subKey, Read, failable(xInfoConsumers), "Describes the consumers of a group."),
	}
}

// failable returns a Handler that replies with the error of run, if there is one.
func failable(run func(Keyspace, [][]byte) (resp.Value, error)) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		reply, err := run(ks, args)
		if err != nil {
			return resp.Fail(err)
		}
		return reply
	}
}

// streamKey is the stream at a key, which is empty if the key is missing.
type streamKey struct {
	*stream.Stream
	object *object
	exists bool
}

func openStream(ks Keyspace, key []byte) (streamKey, error) {
	o, err := open(ks, key, collection.Stream)
	if err != nil {
		return streamKey{}, err
	}
	return streamKey{stream.Open(&o.Collection), &o, o.Len() > 0}, nil
}

// openExisting is openStream for commands that fail if the key is missing.
func openExisting(ks Keyspace, key []byte, missing error) (streamKey, error) {
	s, err := openStream(ks, key)
	if err == nil && !s.exists {
		err = missing
	}
	return s, err
}

// save writes any changes, and creates the key if it is missing.
func (s streamKey) save(ks Keyspace) {
	s.Flush()
	s.object.save(ks)
}

// prepare does the part of save that can fail, so that several streams are saved together or not at all.
func (s streamKey) prepare(ks Keyspace) {
	s.Flush()
	if s.object.Changed() {
		abortIf(s.object.Prepare(ks.Pages()))
	}
}

func subcommandSyntaxError(container string, args [][]byte) error {
	return resp.Error(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.", args[1], container))
}

// parseID parses an ID whose sequence number defaults to 0.
func parseID(text []byte) (stream.ID, error) {
	if id, ok := stream.ParseID(text, 0); ok {
		return id, nil
	}
	return stream.ID{}, errStreamID
}

// parseIDs parses IDs up to the first invalid one.
func parseIDs(args [][]byte) ([]stream.ID, error) {
	ids := make([]stream.ID, len(args))
	for i, arg := range args {
		var err error
		if ids[i], err = parseID(arg); err != nil {
			return ids[:i], err
		}
	}
	return ids, nil
}

// parseIDBound parses one end of an interval, which may be -, + or exclusive, as an inclusive ID.
func parseIDBound(text []byte, end side) (stream.ID, error) {
	switch string(text) {
	case "-":
		return stream.ID{}, nil
	case "+":
		return stream.MaxID, nil
	}
	seq := uint64(0)
	inwards := stream.ID.Next
	name := "start"
	if end == tail {
		seq = math.MaxUint64
		inwards = stream.ID.Previous
		name = "end"
	}
	exclusive := len(text) > 1 && text[0] == '('
	if exclusive {
		text = text[1:]
	}
	id, ok := stream.ParseID(text, seq)
	if !ok {
		return id, errStreamID
	}
	if exclusive {
		if id, ok = inwards(id); !ok {
			return id, resp.Error("ERR invalid " + name + " ID for the interval")
		}
	}
	return id, nil
}

func parseIDInterval(start, end []byte) (low, high stream.ID, err error) {
	if low, err = parseIDBound(start, head); err == nil {
		high, err = parseIDBound(end, tail)
	}
	return low, high, err
}

func idReply(id stream.ID) resp.Value { return resp.Bulk(id.Append(nil)) }

// entry returns the reply for an entry: its ID, and its fields and values.
func (m *meter) entry(e stream.Entry) resp.Value {
	count, size := e.Size()
	m.add(count/2, size)
	fields := make([]resp.Value, count)
	for i, field := range e.Fields() {
		fields[i] = resp.Bulk(field)
	}
	return resp.Array(idReply(e.ID), resp.Array(fields...))
}

// showAll returns a reply for each record of a range.
func showAll[R stream.Record](m *meter, records stream.Range[R], show func(R) resp.Value) []resp.Value {
	m.add(2*records.Len(), 0)
	items := make([]resp.Value, 0, records.Len())
	for r := range records.All() {
		items = append(items, show(r))
	}
	return items
}

func xLen(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openStream(ks, args[1])
	if err != nil {
		return resp.Null(), err
	}
	return resp.Int(s.AllEntries().Len()), nil
}

func parseRangeCount(options [][]byte) (count int64, err error) {
	for count = noLimit; len(options) > 0 && err == nil; options = options[2:] {
		if len(options) < 2 || !isOption(options[0], "COUNT") {
			return 0, ErrSyntax
		}
		count, err = ParseInt(options[1])
	}
	return count, err
}

func xRange(from side) Handler {
	return failable(func(ks Keyspace, args [][]byte) (resp.Value, error) {
		start := args[2]
		end := args[3]
		if from == tail {
			start, end = end, start
		}
		low, high, err := parseIDInterval(start, end)
		if err != nil {
			return resp.Null(), err
		}
		count, err := parseRangeCount(args[4:])
		if err != nil {
			return resp.Null(), err
		}
		s, err := openStream(ks, args[1])
		switch {
		case err != nil || !s.exists:
			return resp.Array(), err
		case count <= 0:
			return resp.NullArray(), nil
		}
		entries := s.Entries(low, high).Head(count)
		if from == tail {
			entries = s.Entries(low, high).Tail(count)
		}
		return buildReply(&meter{ks: ks}, entries.Len()*usualEntryBytes, func(b *resp.Builder) { addEntries(b, entries, from) }), nil
	})
}

// usualEntryBytes is about the size of an entry in a reply.
const usualEntryBytes = 128

// addEntries adds the array of entries to a reply, starting at one end.
func addEntries(b *resp.Builder, entries stream.Range[stream.Entry], start side) {
	ordered := entries.All()
	if start == tail {
		ordered = entries.Backward()
	}
	b.Array(entries.Len())
	var id []byte
	for e := range ordered {
		id = e.ID.Append(id[:0])
		count, _ := e.Size()
		b.Array(2)
		b.Bulk(id)
		b.Array(count)
		for field := range e.AllFields() {
			b.Bulk(field)
		}
		if b.Stopped() {
			return
		}
	}
}
