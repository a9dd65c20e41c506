package command

import (
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// sample returns count distinct random numbers in [0, n) in ascending order, by Floyd's algorithm.
func sample(ks Keyspace, count, n int) []int {
	indexes, taken := make([]int, 0, count), make(map[int]bool, count)
	for last := n - count; last < n; last++ {
		index := ks.Random(last + 1)
		if taken[index] {
			index = last
		}
		indexes, taken[index] = append(indexes, index), true
	}
	slices.Sort(indexes)
	return indexes
}

// shuffledAt returns the elements at ascending indexes, which may repeat, in random order.
func (o *object) shuffledAt(ks Keyspace, indexes []int) []collection.Element {
	elements, n, m := make([]collection.Element, len(indexes)), 0, meter{ks: ks}
	for e := range o.Pick(indexes) {
		if o.Paged() {
			m.add(1, len(e.Name)+len(e.Value)+o.pinnedBytes(len(indexes)))
		}
		other := ks.Random(n + 1)
		elements[n], elements[other] = elements[other], e
		n++
	}
	return elements
}

// draw returns up to count distinct random elements, or -count independent ones if it is negative.
func (o *object) draw(ks Keyspace, count int64) ([]collection.Element, error) {
	if o.Len() == 0 || count >= int64(o.Len()) {
		return o.loadAll(ks)
	}
	if err := reserve(ks, max(count, -count), 0); err != nil {
		return nil, err
	}
	if count >= 0 {
		return o.shuffledAt(ks, sample(ks, int(count), o.Len())), nil
	}
	indexes := make([]int, -count)
	for i := range indexes {
		indexes[i] = ks.Random(o.Len())
	}
	slices.Sort(indexes)
	elements := o.shuffledAt(ks, indexes)
	return elements, reserve(ks, -count, contentSize(elements))
}

func contentSize(elements []collection.Element) (size int64) {
	for _, e := range elements {
		size += int64(len(e.Name) + len(e.Value))
	}
	return size
}

// randomElements returns the handler of HRANDFIELD, SRANDMEMBER or ZRANDMEMBER: key [count [option]].
// The option, if the command has one, adds a second part to each name.
func randomElements(t collection.Type, option string, second projection) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		count, err := parseRandomCount(args[2:], option)
		if err != nil {
			return resp.Fail(err)
		}
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		switch elements, err := o.draw(ks, count); {
		case err != nil:
			return resp.Fail(err)
		case len(args) == 4:
			return resp.Pairs(project(elements, nameReply, second)...)
		case len(args) == 3:
			return namesReply(elements)
		case len(elements) == 0:
			return resp.Null()
		default:
			return nameReply(elements[0])
		}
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
