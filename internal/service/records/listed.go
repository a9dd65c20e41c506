package records

import (
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/node"
)

// AppendListed appends an entry as the JSON of a client.KeyInfo. withValue adds the members that hold the value in a
// watch event. As there, a large or damaged collection has no elements.
func AppendListed(dst []byte, e *node.Listed, withValue bool) []byte {
	dst = appendMember(append(dst, '{'), "key", e.Key)
	dst = e.Version.AppendText(append(dst, `,"etag":"\"`...))
	dst = strconv.AppendInt(append(dst, `\"","size":`...), int64(e.Size), 10)
	dst = appendExpiry(dst, e.Expires)
	t := collection.TypeOf(e.ContentType)
	if t != collection.String {
		dst = append(dst, `,"type":"`+t.String()+`"`...)
	}
	switch {
	case !withValue:
	case t == collection.String:
		dst = appendString(append(dst, ','), &e.Entry)
	case !collection.IsStub(e.Value):
		if extended, err := jsonvalue.AppendCollection(append(dst, `,"elements":`...), t, e.Value); err == nil {
			dst = extended
		}
	}
	return append(dst, '}')
}

// AppendFolder appends a client.Folder as JSON.
func AppendFolder(dst, folder []byte) []byte {
	dst = appendMember(append(dst, '{'), "key", folder)
	return append(dst, '}')
}
