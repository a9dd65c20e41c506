package command

import (
	"bytes"

	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

const (
	errIDTooSmall = resp.Error("ERR The ID specified in XADD is equal or smaller than the target stream top item")

	// trimUnit is how many entries approximate trimming removes at a time: Redis's default node size.
	trimUnit = 100
	// defaultTrimLimit is the most entries that approximate trimming removes without LIMIT.
	defaultTrimLimit = 100 * trimUnit
)

// trimOptions are the options that XADD and XTRIM share.
type trimOptions struct {
	byLength, byID bool
	approximate    bool
	maxLen         int64
	minID          stream.ID
	limit          int64 // 0 means none
	hasLimit       bool
}

// parse reads one option, and returns how many arguments it has, or 0 if args starts with none.
func (o *trimOptions) parse(args [][]byte) (used int, err error) {
	switch {
	case len(args) < 2:
		return 0, nil
	case isOption(args[0], "LIMIT"):
		o.hasLimit = true
		o.limit, err = parseNotNegative(args[1], "ERR The LIMIT argument must be >= 0.")
		return 2, err
	case !isOption(args[0], "MAXLEN") && !isOption(args[0], "MINID"):
		return 0, nil
	case o.byLength || o.byID:
		return 0, resp.Error("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
	}
	used = 2
	if len(args) > 2 && (isOption(args[1], "~") || isOption(args[1], "=")) {
		used = 3
		o.approximate = isOption(args[1], "~")
	}
	o.byID = isOption(args[0], "MINID")
	if o.byID {
		o.minID, err = parseID(args[used-1])
	} else {
		o.byLength = true
		o.maxLen, err = parseNotNegative(args[used-1], "ERR The MAXLEN argument must be >= 0.")
	}
	return used, err
}

// parseNotNegative is like parseAtLeast, but has the usual error for a malformed integer.
func parseNotNegative(text []byte, negative resp.Error) (int64, error) {
	n, err := ParseInt(text)
	if n < 0 {
		return 0, negative
	}
	return n, err
}

func (o *trimOptions) check(required bool) error {
	switch trims := o.byLength || o.byID; {
	case o.limit > 0 && !trims:
		return resp.Error("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case required && !trims:
		return resp.Error("ERR syntax error, XTRIM must be called with a trimming strategy")
	case o.hasLimit && !o.approximate:
		return resp.Error("ERR syntax error, LIMIT cannot be used without the special ~ option")
	}
	return nil
}

// trim removes the oldest entries, and returns their number.
func (o *trimOptions) trim(s streamKey) int {
	if !o.byLength && !o.byID {
		return 0
	}
	length := int64(s.AllEntries().Len())
	n := max(0, length-o.maxLen)
	if o.byID {
		n = length - int64(s.Entries(o.minID, stream.MaxID).Len())
	}
	if o.approximate {
		if !o.hasLimit {
			n = min(n, defaultTrimLimit)
		} else if o.limit > 0 {
			n = min(n, o.limit)
		}
		// Units are counted from the first entry ever added, so the first and last may be smaller.
		if removed := max(0, s.EntriesAdded-length); n < length {
			n = max(0, n-(removed+n)%trimUnit)
		}
	}
	s.Trim(int(n))
	return int(n)
}

func xTrim(ks Keyspace, args [][]byte) (resp.Value, error) {
	var o trimOptions
	for rest := args[2:]; len(rest) > 0; {
		used, err := o.parse(rest)
		if err != nil {
			return resp.Null(), err
		}
		if used == 0 {
			return resp.Null(), ErrSyntax
		}
		rest = rest[used:]
	}
	if err := o.check(true); err != nil {
		return resp.Null(), err
	}
	s, err := openStream(ks, args[1])
	if err != nil || !s.exists {
		return resp.Int(0), err
	}
	removed := o.trim(s)
	s.save(ks)
	return resp.Int(removed), nil
}

// addCall holds the arguments of XADD.
type addCall struct {
	trimOptions
	mustExist           bool
	id                  stream.ID
	autoMillis, autoSeq bool
	fields              [][]byte
}

func parseXAdd(args [][]byte) (c addCall, err error) {
	for len(args) > 0 {
		used, err := c.parse(args)
		if err != nil {
			return c, err
		}
		if isOption(args[0], "NOMKSTREAM") {
			c.mustExist = true
			used = 1
		}
		if used == 0 {
			break
		}
		args = args[used:]
	}
	if len(args) > 0 {
		if err := c.parseID(args[0]); err != nil {
			return c, err
		}
		c.fields = args[1:]
	}
	switch err := c.check(false); {
	case err != nil:
		return c, err
	case len(c.fields) == 0 || len(c.fields)%2 != 0:
		return c, ArityError("xadd")
	case !c.autoSeq && c.id == stream.ID{}:
		return c, resp.Error("ERR The ID specified in XADD must be greater than 0-0")
	}
	return c, nil
}

// parseID parses *, MILLIS-* or an ID.
func (c *addCall) parseID(text []byte) (err error) {
	if string(text) == "*" {
		c.autoMillis = true
		c.autoSeq = true
		return nil
	}
	text, c.autoSeq = bytes.CutSuffix(text, []byte("-*"))
	if c.autoSeq && bytes.Contains(text, []byte("-")) {
		return errStreamID
	}
	c.id, err = parseID(text)
	return err
}

// nextID returns the ID of the new entry.
func (c *addCall) nextID(last stream.ID, now int64) (stream.ID, error) {
	id := c.id
	if c.autoMillis {
		id.Millis = uint64(now)
	}
	switch next, ok := last.Next(); {
	case !ok:
		return id, resp.Error("ERR The stream has exhausted the last possible ID, unable to add more items")
	case last.Less(id):
		return id, nil
	case c.autoMillis, c.autoSeq && id.Millis == last.Millis && id.Millis == next.Millis:
		return next, nil
	}
	return id, errIDTooSmall
}

func xAdd(ks Keyspace, args [][]byte) (resp.Value, error) {
	c, err := parseXAdd(args[2:])
	if err != nil {
		return resp.Null(), err
	}
	s, err := openStream(ks, args[1])
	if err != nil || (c.mustExist && !s.exists) {
		return resp.Null(), err
	}
	id, err := c.nextID(s.LastID, ks.Now())
	if err != nil {
		return resp.Null(), err
	}
	s.Add(stream.NewEntry(id, c.fields))
	if c.trim(s) > 0 {
		note(ks, notify.Stream, "xtrim", args[1])
	}
	s.save(ks)
	return idReply(id), nil
}

func xDel(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openStream(ks, args[1])
	if err != nil || !s.exists {
		return resp.Int(0), err
	}
	ids, err := parseIDs(args[2:])
	if err != nil {
		return resp.Null(), err
	}
	removed := s.Delete(ids)
	s.save(ks)
	return resp.Int(removed), nil
}

// parseXSetID returns the new metadata. What was not given is zero or stream.Unknown.
func parseXSetID(args [][]byte) (m stream.Meta, err error) {
	m.EntriesAdded = stream.Unknown
	m.LastID, err = parseID(args[0])
	for args = args[1:]; len(args) > 0 && err == nil; args = args[2:] {
		switch {
		case len(args) < 2:
			return m, ErrSyntax
		case isOption(args[0], "ENTRIESADDED"):
			m.EntriesAdded, err = parseNotNegative(args[1], "ERR entries_added must be positive")
		case isOption(args[0], "MAXDELETEDID"):
			if m.MaxDeletedID, err = parseID(args[1]); m.LastID.Less(m.MaxDeletedID) {
				err = resp.Error("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
			}
		default:
			err = ErrSyntax
		}
	}
	return m, err
}

func xSetID(ks Keyspace, args [][]byte) (resp.Value, error) {
	m, err := parseXSetID(args[2:])
	if err != nil {
		return resp.Null(), err
	}
	s, err := openExisting(ks, args[1], errNoSuchKey)
	if err != nil {
		return resp.Null(), err
	}
	if m.EntriesAdded == stream.Unknown {
		m.EntriesAdded = s.EntriesAdded
	}
	if m.MaxDeletedID == (stream.ID{}) {
		m.MaxDeletedID = s.MaxDeletedID
	}
	switch {
	case m.LastID.Less(s.MaxDeletedID):
		return resp.Null(), resp.Error("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
	case s.After(m.LastID).Len() > 0:
		return resp.Null(), resp.Error("ERR The ID specified in XSETID is smaller than the target stream top item")
	case m.EntriesAdded < int64(s.AllEntries().Len()):
		return resp.Null(), resp.Error("ERR The entries_added specified in XSETID is smaller than the target stream length")
	}
	s.Meta = m
	s.save(ks)
	return resp.OK(), nil
}
