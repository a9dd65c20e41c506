package command

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// openGroup opens the key and group that follow a command's name.
func openGroup(ks Keyspace, args [][]byte) (streamKey, stream.Group, error) {
	s, err := openStream(ks, args[1])
	if err != nil {
		return s, stream.Group{}, err
	}
	g, ok := s.Group(args[2])
	if !ok {
		return s, g, noKeyOrGroup(args[1], args[2])
	}
	return s, g, nil
}

// elapsed returns the milliseconds since a time, which another node's clock may have put in the future.
func elapsed(since, now int64) int64 { return max(0, now-since) }

func xAck(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openStream(ks, args[1])
	if err != nil {
		return resp.Null(), err
	}
	if _, ok := s.Group(args[2]); !ok {
		return resp.Int(0), nil
	}
	ids, err := parseIDs(args[3:])
	if err != nil {
		return resp.Null(), err
	}
	acknowledged := 0
	for _, id := range ids {
		if s.Acknowledge(args[2], id) {
			acknowledged++
		}
	}
	s.save(ks)
	return resp.Int(acknowledged), nil
}

// pendingQuery holds the arguments of XPENDING after the group.
type pendingQuery struct {
	minIdle, count int64
	low, high      stream.ID
	consumer       [][]byte // empty for all consumers
}

func parsePendingQuery(args [][]byte) (q pendingQuery, err error) {
	if len(args) < 3 || len(args) > 6 {
		return q, ErrSyntax
	}
	if isOption(args[0], "IDLE") {
		if q.minIdle, err = ParseInt(args[1]); err != nil {
			return q, err
		}
		args = args[2:]
		if len(args) < 3 {
			return q, ErrSyntax
		}
	}
	if q.count, err = ParseInt(args[2]); err == nil {
		q.low, q.high, err = parseIDInterval(args[0], args[1])
	}
	q.count = max(q.count, 0)
	q.consumer = args[3:]
	return q, err
}

func xPending(ks Keyspace, args [][]byte) (resp.Value, error) {
	if len(args) == 3 {
		return pendingSummary(ks, args)
	}
	q, err := parsePendingQuery(args[3:])
	if err != nil {
		return resp.Null(), err
	}
	s, g, err := openGroup(ks, args)
	if err != nil || q.count == 0 {
		return resp.Array(), err
	}
	var candidates stream.Range[stream.Pending]
	if len(q.consumer) > 0 {
		candidates = s.PendingFor(g.Name, q.consumer[0], q.low, q.high)
	} else {
		candidates = s.PendingIn(g.Name, q.low, q.high)
	}
	if q.minIdle <= 0 {
		candidates = candidates.Head(q.count)
	}
	var items []resp.Value
	m := &meter{ks: ks}
	for p := range candidates.All() {
		if idle := elapsed(p.DeliveredAt, ks.Now()); idle >= q.minIdle {
			items = append(items, resp.Array(idReply(p.ID), resp.Bulk(p.Consumer), resp.Int(idle), resp.Int(p.Deliveries)))
			m.add(3, len(p.Consumer))
			if int64(len(items)) == q.count {
				break
			}
		}
	}
	return resp.Array(items...), nil
}

func pendingSummary(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, g, err := openGroup(ks, args)
	if err != nil {
		return resp.Null(), err
	}
	all := s.PendingIn(g.Name, stream.ID{}, stream.MaxID)
	if all.Len() == 0 {
		return resp.Array(resp.Int(0), resp.Null(), resp.Null(), resp.NullArray()), nil
	}
	type owner struct {
		name    []byte
		pending int
	}
	found := make([]owner, 0, min(all.Len(), minReserved/elementBytes))
	m := &meter{ks: ks}
	for name, pending := range s.Owners(g.Name) {
		m.add(2, len(name))
		found = append(found, owner{name, pending})
	}
	slices.SortFunc(found, func(a, b owner) int { return bytes.Compare(a.name, b.name) })
	owners := resp.AppendHeader(make([]byte, 0, 32*len(found)), '*', int64(len(found))) // a sixth of the memory of values
	for _, o := range found {
		var digits [20]byte
		owners = appendBulk(appendBulk(append(owners, "*2\r\n"...), o.name), strconv.AppendInt(digits[:0], int64(o.pending), 10))
	}
	return resp.Array(resp.Int(all.Len()), idReply(all.At(0).ID), idReply(all.At(all.Len()-1).ID), resp.Encoded(owners)), nil
}

func appendBulk(dst, data []byte) []byte {
	return append(append(resp.AppendHeader(dst, '$', int64(len(data))), data...), "\r\n"...)
}

// claimCall is a call of XCLAIM or XAUTOCLAIM.
type claimCall struct {
	meter
	consumer      []byte
	minIdle       int64
	deliveredAt   int64
	deliveries    int64 // negative unless RETRYCOUNT sets it
	force, justID bool
	claimed       []resp.Value
}

func newClaim(ks Keyspace, args [][]byte, command string) (*claimCall, error) {
	minIdle, err := parseAtLeast(args[4], math.MinInt64, resp.Error("ERR Invalid min-idle-time argument for "+command))
	return &claimCall{meter: meter{ks: ks}, consumer: args[3], minIdle: minIdle, deliveredAt: ks.Now(), deliveries: -1}, err
}

func (c *claimCall) isIdle(p stream.Pending) bool {
	return elapsed(p.DeliveredAt, c.ks.Now()) >= c.minIdle
}

// transfer makes an entry pending for the consumer, and adds it to the reply.
func (c *claimCall) transfer(s streamKey, p stream.Pending, e stream.Entry) {
	p.Consumer = c.consumer
	p.DeliveredAt = c.deliveredAt
	if c.deliveries >= 0 {
		p.Deliveries = c.deliveries
	} else if !c.justID {
		p.Deliveries = stream.Increment(p.Deliveries)
	}
	c.assign(s, p)
	if c.justID {
		c.claimed = append(c.claimed, idReply(p.ID))
	} else {
		c.claimed = append(c.claimed, c.entry(e))
	}
}

func (c *claimCall) save(s streamKey, group []byte) {
	s.touch(c.ks, group, c.consumer, len(c.claimed) > 0)
	s.save(c.ks)
}

// parseOptions reads the options of XCLAIM, and returns its LASTID.
func (c *claimCall) parseOptions(args [][]byte) (lastID stream.ID, err error) {
	now := c.ks.Now()
	for i := 0; i < len(args) && err == nil; i++ {
		number := func(option string) (n int64) {
			i++
			n, err = parseAtLeast(args[i], math.MinInt64, resp.Error("ERR Invalid "+option+" option argument for XCLAIM"))
			return n
		}
		option := args[i]
		hasValue := i+1 < len(args)
		switch {
		case isOption(option, "FORCE"):
			c.force = true
		case isOption(option, "JUSTID"):
			c.justID = true
		case hasValue && isOption(option, "IDLE"):
			c.deliveredAt = now - number("IDLE")
		case hasValue && isOption(option, "TIME"):
			c.deliveredAt = number("TIME")
		case hasValue && isOption(option, "RETRYCOUNT"):
			c.deliveries = number("RETRYCOUNT")
		case hasValue && isOption(option, "LASTID"):
			i++
			lastID, err = parseID(args[i])
		default:
			err = resp.Error(fmt.Sprintf("ERR Unrecognized XCLAIM option '%s'", option))
		}
	}
	if c.deliveredAt < 0 || c.deliveredAt > now {
		c.deliveredAt = now
	}
	return lastID, err
}

func xClaim(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, g, err := openGroup(ks, args)
	if err != nil {
		return resp.Null(), err
	}
	c, err := newClaim(ks, args, "XCLAIM")
	if err != nil {
		return resp.Null(), err
	}
	ids, _ := parseIDs(args[5:]) // options start at the first argument that is no ID
	lastID, err := c.parseOptions(args[5+len(ids):])
	if err != nil {
		return resp.Null(), err
	}
	if g.LastID.Less(lastID) {
		new(s.Progress()).Seek(&g, lastID)
		s.Put(g)
	}
	for _, id := range ids {
		e, exists := s.Entry(id)
		switch p, pending := s.Pending(g.Name, id); {
		case !exists:
			s.Acknowledge(g.Name, id)
		case pending && c.isIdle(p):
			c.transfer(s, p, e)
		case !pending && c.force:
			p.Deliveries = 1
			c.transfer(s, p, e)
		}
	}
	c.save(s, g.Name)
	return resp.Array(c.claimed...), nil
}

// autoClaimAttempts is how many pending entries XAUTOCLAIM examines per unit of COUNT.
const autoClaimAttempts = 10

// parseAutoOptions reads the options of XAUTOCLAIM, and returns its COUNT.
func (c *claimCall) parseAutoOptions(args [][]byte) (count int64, err error) {
	const defaultCount, maxCount = 100, math.MaxInt64 / 16 // as in Redis
	count = defaultCount
	for i := 0; i < len(args); i++ {
		switch {
		case isOption(args[i], "JUSTID"):
			c.justID = true
		case i+1 < len(args) && isOption(args[i], "COUNT"):
			i++
			if count, err = ParseInt(args[i]); err != nil || count < 1 || count > maxCount {
				return 0, resp.Error("ERR COUNT must be > 0")
			}
		default:
			return 0, ErrSyntax
		}
	}
	return count, nil
}

func xAutoClaim(ks Keyspace, args [][]byte) (resp.Value, error) {
	c, err := newClaim(ks, args, "XAUTOCLAIM")
	if err != nil {
		return resp.Null(), err
	}
	start, err := parseIDBound(args[5], head)
	if err != nil {
		return resp.Null(), err
	}
	count, err := c.parseAutoOptions(args[6:])
	if err != nil {
		return resp.Null(), err
	}
	s, g, err := openGroup(ks, args)
	if err != nil {
		return resp.Null(), err
	}
	var cursor stream.ID
	var deleted []resp.Value
	attempts := count * autoClaimAttempts
	for p := range s.PendingIn(g.Name, start, stream.MaxID).Head(attempts + 1).All() {
		if attempts == 0 || int64(len(c.claimed)+len(deleted)) == count {
			cursor = p.ID
			break
		}
		attempts--
		if e, exists := s.Entry(p.ID); !exists {
			c.add(2, 0)
			s.Acknowledge(g.Name, p.ID)
			deleted = append(deleted, idReply(p.ID))
		} else if c.isIdle(p) {
			c.transfer(s, p, e)
		}
	}
	c.save(s, g.Name)
	return resp.Array(idReply(cursor), resp.Array(c.claimed...), resp.Array(deleted...)), nil
}
