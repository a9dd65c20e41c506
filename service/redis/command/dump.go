package command

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	errDumpSum    = resp.Error("ERR DUMP payload version or checksum are wrong")
	errDumpFormat = resp.Error("ERR Bad data format")

	restorePayload = 3 // index of RESTORE's payload argument
)

// IsPayload reports whether the argument at index is the serialized payload of a RESTORE, which may exceed the
// size limit for values.
func IsPayload(name []byte, index int) bool {
	return index == restorePayload && (bytes.EqualFold(name, []byte("restore")) || bytes.EqualFold(name, []byte("restore-asking")))
}

// restoreAsking returns the variant of RESTORE that a member of a Redis Cluster sends for MIGRATE.
func restoreAsking() Command {
	return define("restore-asking", -4, oneKey, Modify, restore, "Creates a key for MIGRATE from a Redis Cluster (alias of RESTORE).")
}

func dump(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	if e == nil {
		return resp.Null()
	}
	t := collection.TypeOf(e.ContentType)
	elements := slices.Values([]collection.Element{{Name: e.Value}})
	if t != collection.String {
		var err error
		if elements, err = elementsToDump(ks, args[1], t); err != nil {
			return resp.Fail(err)
		}
	}
	payload, err := rdb.Dump(t, elements)
	if err != nil {
		return resp.Fail(collectionError(err))
	}
	return resp.Bulk(payload)
}

func elementsToDump(ks Keyspace, key []byte, t collection.Type) (iter.Seq[collection.Element], error) {
	o, err := open(ks, key, t)
	if err != nil {
		return nil, err
	}
	return o.Range(0, o.Len()), reserve(ks, 0, 3*int64(o.Size()))
}

// parseDump returns the entry for a payload, and saves the pages of a large collection.
func parseDump(ks Keyspace, payload []byte) (*kv.Entry, error) {
	if !rdb.ValidPayload(payload) {
		return nil, errDumpSum
	}
	m := meter{ks: ks}
	value := rdb.OpenPayload(bytes.NewReader(payload), int64(len(payload)), func(bytes int) { m.add(0, bytes) })
	var elements []collection.Element
	err := value.Read(func(e collection.Element) error {
		m.addElement(e)
		elements = append(elements, e)
		return nil
	})
	if rejection, ok := errors.AsType[rdb.Rejection](err); ok {
		return nil, errDumpFormat + ": " + resp.Error(rejection)
	}
	if err != nil {
		return nil, errDumpFormat
	}
	if value.Type == collection.String {
		return &kv.Entry{Value: elements[0].Name}, nil
	}
	inline, err := collection.Encode(value.Type, elements)
	if err != nil {
		return nil, errDumpFormat
	}
	if value.Type == collection.Stream && stream.Validate(elements) != nil {
		return nil, errDumpFormat
	}
	c, err := collection.Open(value.Type, inline)
	abortIf(err)
	stored, err := c.Save(ks.Pages())
	abortIf(err)
	return &kv.Entry{Value: stored, ContentType: value.Type.ContentType()}, nil
}

// restore handles RESTORE key ttl dump [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]. It validates
// IDLETIME and FREQ but ignores their values, because entries store no access time or frequency.
func restore(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	replace, absolute, err := parseRestore(args[4:])
	if err != nil {
		return resp.Fail(err)
	}
	if old != nil && !replace {
		return resp.Fail(resp.Error("BUSYKEY Target key name already exists."))
	}
	expires, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	if expires < 0 {
		return resp.Fail(resp.Error("ERR Invalid TTL value, must be >= 0"))
	}
	e, err := parseDump(ks, args[restorePayload])
	if err != nil {
		return resp.Fail(err)
	}
	if expires > 0 && !absolute {
		var ok bool
		if expires, ok = moment("PX", expires, ks.Now()); !ok {
			return resp.Fail(expiryError("restore"))
		}
	}
	setExpiry(ks, args[1], e, expires)
	return resp.OK()
}

func parseRestore(options [][]byte) (replace, absolute bool, err error) {
	var used string // IDLETIME or FREQ; they are mutually exclusive
	for len(options) > 0 {
		word := strings.ToUpper(string(options[0]))
		options = options[1:]
		switch {
		case word == "REPLACE":
			replace = true
			continue
		case word == "ABSTTL":
			absolute = true
			continue
		case word != "IDLETIME" && word != "FREQ", len(options) == 0, used != "" && used != word:
			return false, false, ErrSyntax
		}
		used = word
		n, err := ParseInt(options[0])
		switch {
		case err != nil:
			return false, false, err
		case word == "IDLETIME" && n < 0:
			return false, false, resp.Error("ERR Invalid IDLETIME value, must be >= 0")
		case word == "FREQ" && (n < 0 || n > 255):
			return false, false, resp.Error("ERR Invalid FREQ value, must be >= 0 and <= 255")
		}
		options = options[1:]
	}
	return replace, absolute, nil
}
