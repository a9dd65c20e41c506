package records

import (
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/entryjson"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Append appends an entry as a line of NDJSON: a client.Record, from which an import makes the same entry.
func Append(dst []byte, e *node.Listed, withVersion bool) ([]byte, error) {
	dst = append(dst, '{')
	dst = entryjson.AppendMember(dst, "key", e.Key)
	if e.DB != 0 {
		dst = strconv.AppendInt(append(dst, `,"db":`...), int64(e.DB), 10)
	}
	if e.Deleted {
		return append(dst, `,"deleted":true}`+"\n"...), nil
	}
	dst, err := appendValue(append(dst, ','), &e.Entry)
	if err != nil {
		return nil, err
	}
	dst = entryjson.AppendExpiry(dst, e.Expires)
	if withVersion {
		dst = append(e.Version.AppendText(append(dst, `,"version":"`...)), '"')
	}
	return append(dst, "}\n"...), nil
}

// AppendPart adds the members of a collection's part to a record's line.
func AppendPart(line []byte, part int, more bool) []byte {
	line = strconv.AppendInt(append(line[:len(line)-len("}\n")], `,"part":`...), int64(part), 10)
	if more { // package backup expects it last
		line = append(line, `,"more":true`...)
	}
	return append(line, "}\n"...)
}

// appendValue appends the members of a record that hold its value. A collection has none of a string's.
func appendValue(dst []byte, e *kv.Entry) ([]byte, error) {
	if t := collection.TypeOf(e.ContentType); t != collection.String {
		return jsonvalue.AppendExport(append(dst, `"type":"`+t.String()+`","elements":`...), t, e.Value)
	}
	return entryjson.AppendString(dst, e), nil
}
