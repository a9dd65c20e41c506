package rdb

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// encoder encodes one value in its plainest encoding, which Redis converts as it loads it. The count that
// starts a collection is known only at the end, so it is not part of body.
type encoder struct {
	typ    collection.Type
	body   []byte
	count  uint64
	stream streamEncoder
	hash   hashEncoder
}

func (e *encoder) add(element collection.Element) (err error) {
	e.count++
	switch e.typ {
	case collection.String, collection.List, collection.Set:
		e.body = appendString(e.body, element.Name)
	case collection.Hash:
		e.body = e.hash.add(e.body, &element)
	case collection.SortedSet:
		e.body = binary.LittleEndian.AppendUint64(appendString(e.body, element.Name), math.Float64bits(element.Score))
	case collection.Stream:
		e.body, err = e.stream.add(e.body, element)
	default:
		err = fmt.Errorf("%w: the type is %s", collection.ErrInvalid, e.typ)
	}
	return err
}

// finish completes body, and returns the type byte and what precedes body.
func (e *encoder) finish() (code byte, count []byte) {
	switch e.typ {
	case collection.Stream:
		e.body = e.stream.finish(e.body)
		return typeStream2, appendLength(nil, e.stream.nodes)
	case collection.List:
		code = typeList
	case collection.Set:
		code = typeSet
	case collection.Hash:
		if e.hash.earliest != 0 {
			return typeHashTTL, appendLength(appendMillis(nil, e.hash.earliest), e.count)
		}
		code = typeHash
	case collection.SortedSet:
		code = typeZSet
	default:
		return typeString, nil
	}
	return code, appendLength(nil, e.count)
}
