package command

import (
	"iter"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// Replies with many elements are encoded as the elements are read, so they take only their encoded size.

// framingBytes is about what a header takes in a reply, or an element beside its contents.
const framingBytes = 16

// buildReply returns the reply that write produces, or an error reply if there is no memory for it.
// write may be called twice; see resp.Build.
func buildReply(m *meter, sizeHint int, write func(*resp.Builder)) (reply resp.Value) {
	var err error
	scan(m.ks, func() { reply, err = resp.Build(sizeHint, m.reserveReply, write) })
	if err != nil {
		return resp.Fail(err)
	}
	return reply
}

// reserveReply asks for the memory of a reply, beside what the meter has counted. At the executor the reply
// becomes a part of the answer, unless a script converts and drops it.
func (m *meter) reserveReply(bytes int) error {
	if v := m.ks.transaction(); v != nil && !m.ks.inScript() {
		return v.tx.Use(work.Reply, v.replied+bytes)
	}
	return m.ks.Reserve(int(m.used) + bytes)
}

// scan calls f, which reads collections in order and keeps no reference to their elements.
func scan(ks Keyspace, f func()) {
	if v := ks.transaction(); v != nil {
		v.tx.Scanning(f)
	} else {
		f()
	}
}

// replyForm is how a reply presents elements.
type replyForm uint8

const (
	nameArray   replyForm = iota // as in LRANGE
	nameSet                      // as in SMEMBERS
	valueArray                   // as in HVALS
	valueMap                     // as in HGETALL
	valuePairs                   // as in HRANDFIELD with WITHVALUES
	scoreArrays                  // as in ZMPOP
	scorePairs                   // as in ZRANGE with WITHSCORES
)

// scoredForm returns the form of a sorted set's members.
func scoredForm(withScores bool) replyForm {
	if withScores {
		return scorePairs
	}
	return nameArray
}

func (f replyForm) start(b *resp.Builder, count int) {
	switch f {
	case nameArray, valueArray, scoreArrays:
		b.Array(count)
	case nameSet:
		b.Set(count)
	case valueMap:
		b.Map(count)
	case valuePairs, scorePairs:
		b.Pairs(count)
	}
}

func (f replyForm) add(b *resp.Builder, e *collection.Element) {
	switch f {
	case nameArray, nameSet:
		b.Bulk(e.Name)
	case valueArray:
		b.Bulk(e.Value)
	case valueMap:
		b.Bulk(e.Name)
		b.Bulk(e.Value)
	case valuePairs:
		b.Array(2)
		b.Bulk(e.Name)
		b.Bulk(e.Value)
	case scorePairs, scoreArrays:
		b.Array(2)
		b.Bulk(e.Name)
		b.Value(resp.Double(e.Score))
	}
}

// addAll adds the aggregate of count elements.
func (f replyForm) addAll(b *resp.Builder, count int, elements iter.Seq[collection.Element]) {
	f.start(b, count)
	for e := range elements {
		f.add(b, &e)
		if b.Stopped() {
			return
		}
	}
}

// reply returns the reply for count elements, which have about that many bytes.
func (f replyForm) reply(m *meter, count, bytes int, elements iter.Seq[collection.Element]) resp.Value {
	return buildReply(m, bytes+(1+count)*framingBytes, func(b *resp.Builder) { f.addAll(b, count, elements) })
}

// values returns a reply that refers to elements instead of encoding them, which is faster for a few.
func (f replyForm) values(elements []collection.Element) resp.Value {
	switch f {
	case nameSet:
		return resp.Set(project(elements, nameReply)...)
	case valueArray:
		return resp.Array(project(elements, valueReply)...)
	case valueMap:
		return resp.Map(project(elements, nameReply, valueReply)...)
	case valuePairs:
		return resp.Pairs(project(elements, nameReply, valueReply)...)
	case scorePairs:
		return resp.Pairs(project(elements, nameReply, scoreReply)...)
	case scoreArrays:
		return resp.Array(project(elements, memberAndScore)...)
	default:
		return resp.Array(project(elements, nameReply)...)
	}
}

func memberAndScore(e collection.Element) resp.Value { return resp.Array(nameReply(e), scoreReply(e)) }

// rangeFrom yields the elements in [from, to), starting at one end of that range.
func (o *object) rangeFrom(start side, from, to int) iter.Seq[collection.Element] {
	c := o.Collection // only this copy moves to the heap, so small replies allocate less
	if start == tail {
		return c.Backward(from, to)
	}
	return c.Range(from, to)
}

// bytesOf returns about how many bytes a number of elements have.
func (o *object) bytesOf(count int) int { return count * (o.Size() / max(1, o.Len())) }

// rangeReply returns the reply for the elements in [from, to), starting at one end of that range.
func (o *object) rangeReply(f replyForm, from, to int, start side) resp.Value {
	const fewElements = 32
	if to-from <= fewElements && !o.Paged() {
		elements := o.Slice(from, to)
		if start == tail {
			slices.Reverse(elements)
		}
		return f.values(elements)
	}
	return f.reply(&meter{ks: o.ks}, to-from, o.bytesOf(to-from), o.rangeFrom(start, from, to))
}

// wholeReply returns the reply for all elements. As in Redis, a small set of integers is in numeric order.
func (o *object) wholeReply(f replyForm) resp.Value {
	mayBeIntSet := o.Type() == collection.Set && o.Len() <= maxIntSet && o.Len() > 0 && !notInteger(o.At(0))
	if !mayBeIntSet {
		return o.rangeReply(f, 0, o.Len(), head)
	}
	elements := o.Slice(0, o.Len())
	sortIntegers(elements)
	return f.values(elements)
}

// sortIntegers puts the members of a small set in numeric order, if all are integers.
func sortIntegers(members []collection.Element) {
	if !slices.ContainsFunc(members, notInteger) {
		slices.SortFunc(members, compareIntegers)
	}
}
