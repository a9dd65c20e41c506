package command

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

const (
	errTimeoutRange = resp.Error("ERR timeout is out of range")

	// maxWait is the longest timeout. Longer ones never expire, so adding one to a time cannot overflow.
	maxWait = 100 * 365 * 24 * time.Hour
)

func blockingCommands() []Command {
	const list, zset = collection.List, collection.SortedSet
	return []Command{
		blocking("blpop", -3, allButLast, parseBlockingPop(list, head), "Pops the first element of a list, or waits for one."),
		blocking("brpop", -3, allButLast, parseBlockingPop(list, tail), "Pops the last element of a list, or waits for one."),
		blocking("blmove", 6, twoKeys, parseBLMove, "Moves an element between lists, or waits for one."),
		blocking("brpoplpush", 4, twoKeys, parseBRPopLPush, "Moves the last element to the head of a list, or waits for one."),
		blocking("blmpop", -5, timeoutAndCounted, parseBlockingMultiPop(list, "LEFT", "RIGHT", nameArray), "Pops elements from a list, or waits for one."),
		blocking("bzpopmin", -3, allButLast, parseBlockingPop(zset, head), "Pops the member with the lowest score, or waits for one."),
		blocking("bzpopmax", -3, allButLast, parseBlockingPop(zset, tail), "Pops the member with the highest score, or waits for one."),
		blocking("bzmpop", -5, timeoutAndCounted, parseBlockingMultiPop(zset, "MIN", "MAX", scoreArrays), "Pops members from a sorted set, or waits for one."),
	}
}

// blockingPop is a parsed call of a command that waits for one of several collections to exist.
type blockingPop struct {
	typ     collection.Type
	keys    [][]byte
	timeout []byte
	// take serves the call from a collection that is not empty.
	take func(ks Keyspace, source *object) resp.Value
	// nothing is the reply if all keys are missing and the Keyspace cannot block.
	nothing resp.Value
}

type blockingParser func(args [][]byte) (blockingPop, error)

func blocking(name string, arity int, keys Keys, parse blockingParser, summary string) Command {
	c := define(name, arity, keys, Modify, func(ks Keyspace, args [][]byte) resp.Value {
		pop, err := parse(args)
		if err == nil {
			_, err = parseSeconds(pop.timeout, ks.Now())
		}
		if err != nil {
			return resp.Fail(err)
		}
		return pop.run(ks, args)
	}, summary)
	c.Timeout = func(args [][]byte, now int64) (time.Duration, bool) {
		pop, err := parse(args)
		if err != nil {
			return 0, false
		}
		wait, err := parseSeconds(pop.timeout, now)
		return wait, err == nil
	}
	return c
}

func (p *blockingPop) run(ks Keyspace, args [][]byte) resp.Value {
	for _, key := range p.keys {
		source, err := open(ks, key, p.typ)
		if isWrongType(err) && woken(ks) {
			continue
		}
		switch {
		case err != nil:
			return resp.Fail(err)
		case source.Len() > 0:
			return p.take(ks, &source)
		}
	}
	if w := ks.Waiter(); w != nil {
		w.Block(p.keys, slices.Repeat([]string{p.typ.String()}, len(p.keys)), args)
		return resp.NullArray()
	}
	return p.nothing
}

// wakingNobody wraps the handler of a command whose writes never give a blocked client anything.
func wakingNobody(run Handler) Handler {
	return func(ks Keyspace, args [][]byte) (reply resp.Value) {
		if v := ks.transaction(); v != nil {
			v.tx.Quietly(func() { reply = run(ks, args) })
			return reply
		}
		return run(ks, args)
	}
}

func isWrongType(err error) bool { return errors.Is(err, errWrongType) }

// woken reports whether a command runs again after it blocked.
func woken(ks Keyspace) bool {
	w := ks.Waiter()
	return w != nil && w.Woken()
}

// parseSeconds parses a timeout in seconds, and rounds it up to milliseconds.
func parseSeconds(text []byte, now int64) (time.Duration, error) {
	seconds, err := parseScore(text)
	if err != nil {
		return 0, resp.Error("ERR timeout is not a float or out of range")
	}
	millis := math.Ceil(seconds * 1000)
	if millis >= math.MaxInt64 {
		return 0, errTimeoutRange
	}
	return checkTimeout(int64(max(millis, -1)), now)
}

// checkTimeout validates a timeout in milliseconds. A result of 0 means forever.
func checkTimeout(millis, now int64) (time.Duration, error) {
	switch {
	case millis < 0:
		return 0, resp.Error("ERR timeout is negative")
	case millis > math.MaxInt64-now:
		return 0, errTimeoutRange
	case millis > maxWait.Milliseconds():
		return 0, nil
	}
	return time.Duration(millis) * time.Millisecond, nil
}

// parseBlockingPop returns the parser of BLPOP, BRPOP, BZPOPMIN or BZPOPMAX: key... timeout.
func parseBlockingPop(t collection.Type, end side) blockingParser {
	take := func(ks Keyspace, source *object) resp.Value {
		popped := source.pop(end)[0]
		source.save(ks)
		if t == collection.SortedSet {
			return resp.Array(resp.Bulk(source.key), nameReply(popped), scoreReply(popped))
		}
		return resp.Array(resp.Bulk(source.key), nameReply(popped))
	}
	return func(args [][]byte) (blockingPop, error) {
		last := len(args) - 1
		return blockingPop{typ: t, keys: slices.Clip(args[1:last]), timeout: args[last], take: take, nothing: resp.NullArray()}, nil
	}
}

// parseBlockingMultiPop returns the parser of BLMPOP or BZMPOP, which put a timeout before numkeys.
func parseBlockingMultiPop(t collection.Type, headName, tailName string, form replyForm) blockingParser {
	return func(args [][]byte) (blockingPop, error) {
		m, err := parseMultiPop(args[2:], headName, tailName)
		take := func(ks Keyspace, source *object) resp.Value { return m.take(ks, source, form) }
		return blockingPop{typ: t, keys: m.keys, timeout: args[1], take: take, nothing: resp.NullArray()}, err
	}
}

func parseBLMove(args [][]byte) (blockingPop, error) {
	from, err := parseSide(args[3], "LEFT", "RIGHT")
	if err != nil {
		return blockingPop{}, err
	}
	to, err := parseSide(args[4], "LEFT", "RIGHT")
	return blockingMove(args, from, to), err
}

func parseBRPopLPush(args [][]byte) (blockingPop, error) { return blockingMove(args, tail, head), nil }

func blockingMove(args [][]byte, from, to side) blockingPop {
	take := func(ks Keyspace, _ *object) resp.Value { return moveItem(ks, args, from, to) }
	return blockingPop{typ: collection.List, keys: args[1:2:2], timeout: args[len(args)-1], take: take, nothing: resp.Null()}
}
