// Package entryjson appends stored entries as the JSON of package client, for listings, transactions and exports.
package entryjson

import (
	"cmp"
	"encoding/base64"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// BinaryType is the content type of a value that was stored without one.
const BinaryType = "application/octet-stream"

// AppendListed appends an entry as the JSON of a client.KeyInfo. size is that of its value. withValue adds the members
// that hold the value in a watch event. As there, a large or damaged collection has no elements.
func AppendListed(dst []byte, e *kv.Entry, size int, withValue bool) []byte {
	dst = AppendMember(append(dst, '{'), "key", e.Key)
	dst = e.Version.AppendText(append(dst, `,"etag":"\"`...))
	dst = strconv.AppendInt(append(dst, `\"","size":`...), int64(size), 10)
	dst = AppendExpiry(dst, e.Expires)
	t := collection.TypeOf(e.ContentType)
	if t != collection.String {
		dst = append(dst, `,"type":"`+t.String()+`"`...)
	}
	if !withValue {
		return append(dst, '}')
	}
	switch {
	case t == collection.String:
		dst = AppendString(append(dst, ','), e)
	case !collection.IsStub(e.Value):
		if extended, err := jsonvalue.AppendCollection(append(dst, `,"elements":`...), t, e.Value); err == nil {
			dst = extended
		}
	}
	return append(dst, '}')
}

// AppendFolder appends a client.Folder as JSON.
func AppendFolder(dst, folder []byte) []byte {
	dst = AppendMember(append(dst, '{'), "key", folder)
	return append(dst, '}')
}

// AppendString appends the value and the content type of an entry that is no collection.
func AppendString(dst []byte, e *kv.Entry) []byte {
	dst = append(AppendMember(dst, "value", e.Value), ',')
	return AppendMember(dst, "content_type", []byte(cmp.Or(e.ContentType, BinaryType)))
}

// AppendExpiry appends a comma and the member expires, unless the key never expires.
func AppendExpiry(dst []byte, expires int64) []byte {
	if expires == 0 {
		return dst
	}
	dst = append(dst, `,"expires":"`...)
	dst = validate.ExpiryTime(expires).AppendFormat(dst, time.RFC3339Nano)
	return append(dst, '"')
}

// AppendMember appends b as the JSON field name if it is UTF-8, and otherwise in base64 as name_b64.
func AppendMember(dst []byte, name string, b []byte) []byte {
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
