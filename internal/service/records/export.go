package records

import (
	"cmp"
	"encoding/base64"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Append appends an entry as a line of NDJSON: a client.Record, from which an import makes the same entry.
func Append(dst []byte, e *node.Listed, withVersion bool) ([]byte, error) {
	dst = append(dst, '{')
	dst = appendMember(dst, "key", e.Key)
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
	dst = appendExpiry(dst, e.Expires)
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
	return appendString(dst, e), nil
}

// appendString appends the value and the content type of an entry that is no collection.
func appendString(dst []byte, e *kv.Entry) []byte {
	dst = append(appendMember(dst, "value", e.Value), ',')
	return appendMember(dst, "content_type", []byte(cmp.Or(e.ContentType, service.BinaryType)))
}

// appendExpiry appends a comma and the member expires, unless the key never expires.
func appendExpiry(dst []byte, expires int64) []byte {
	if expires == 0 {
		return dst
	}
	dst = append(dst, `,"expires":"`...)
	dst = validate.ExpiryTime(expires).AppendFormat(dst, time.RFC3339Nano)
	return append(dst, '"')
}

// appendMember appends b as the JSON field name if it is UTF-8, and otherwise in base64 as name_b64.
func appendMember(dst []byte, name string, b []byte) []byte {
	dst = append(dst, '"')
	dst = append(dst, name...)
	if jsonvalue.IsText(b) {
		dst = append(dst, `":`...)
		return jsonvalue.AppendText(dst, b)
	}
	dst = append(dst, `_b64":"`...)
	dst = base64.StdEncoding.AppendEncode(dst, b)
	return append(dst, '"')
}
