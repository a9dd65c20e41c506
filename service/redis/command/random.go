package command

import (
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// sample returns count distinct random numbers in [0, n) in ascending order, by Floyd's algorithm.
func sample(ks Keyspace, count, n int) []int {
	indexes := make([]int, 0, count)
	taken := make(map[int]bool, count)
	for last := n - count; last < n; last++ {
		index := ks.Random(last + 1)
		if taken[index] {
			index = last
		}
		indexes = append(indexes, index)
		taken[index] = true
	}
	slices.Sort(indexes)
	return indexes
}

// reserveIndexes asks for the memory of drawing that many indexes, with or without sample.
func reserveIndexes(ks Keyspace, count int64) error {
	const indexBytes, most = 48, 1 << 40 // in a slice and a map
	return reserve(ks, 0, min(count, most)*indexBytes)
}

// shuffledAt returns the elements at ascending indexes, which may repeat, in random order.
func (o *object) shuffledAt(ks Keyspace, indexes []int) *memberList {
	const intBytes = 8
	l := newMemberList(ks)
	l.meter.add(0, len(indexes)*intBytes)
	l.addAll(o.Pick(indexes))
	for n := range l.members {
		other := ks.Random(n + 1)
		l.members[n], l.members[other] = l.members[other], l.members[n]
	}
	return l
}

// drawOne returns a random element of a collection that is not empty, and its index.
func (o *object) drawOne(ks Keyspace) (e collection.Element, index int) {
	index = ks.Random(o.Len())
	for e = range o.Pick([]int{index}) {
		break
	}
	return e, index
}

// drawReply returns the reply for up to count distinct random elements, or -count independent ones if it is negative.
func (o *object) drawReply(ks Keyspace, f replyForm, count int64) resp.Value {
	if o.Len() == 0 || count >= int64(o.Len()) {
		return o.wholeReply(f)
	}
	if err := reserveIndexes(ks, max(count, -count)); err != nil {
		return resp.Fail(err)
	}
	if count >= 0 {
		return o.shuffledAt(ks, sample(ks, int(count), o.Len())).reply(f)
	}
	indexes := make([]int, -count)
	for i := range indexes {
		indexes[i] = ks.Random(o.Len())
	}
	slices.Sort(indexes)
	return o.shuffledAt(ks, indexes).reply(f)
}

// randomElements returns the handler of HRANDFIELD, SRANDMEMBER or ZRANDMEMBER: key [count [option]].
// The option, if the command has one, selects another form for the reply.
func randomElements(t collection.Type, option string, withOption replyForm) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		count, err := parseRandomCount(args[2:], option)
		if err != nil {
			return resp.Fail(err)
		}
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		switch {
		case len(args) == 4:
			return o.drawReply(ks, withOption, count)
		case len(args) == 3:
			return o.drawReply(ks, nameArray, count)
		case o.Len() == 0:
			return resp.Null()
		}
		e, _ := o.drawOne(ks)
		return nameReply(e)
	}
}

func parseRandomCount(args [][]byte, option string) (int64, error) {
	if len(args) == 0 {
		return 1, nil
	}
	count, err := parseNegatable(args[0])
	switch {
	case len(args) == 1, err != nil && option != "":
		return count, err
	case len(args) > 2, option == "", !isOption(args[1], option):
		return 0, ErrSyntax
	case max(count, -count) > math.MaxInt64/2:
		return 0, resp.Error("ERR value is out of range")
	}
	return count, nil
}
