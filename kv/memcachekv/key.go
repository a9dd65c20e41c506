package memcachekv

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
)

// maxItemKey is Memcached's limit for the key of an item, in bytes.
const maxItemKey = 250

// An item's name is a prefix, one of these separators, and the key. The separator shows how the key is encoded.
const (
	keyRaw    = "." // the key itself
	keyBase64 = "=" // the key in URL-safe base64
	keyHashed = "#" // the key's SHA-256 in base64; the item's value begins with the full key
)

// isHashed reports whether an item's name contains a hash in place of the key. It checks the first separator,
// because prefixes never contain one.
func isHashed(name string) bool { return name[strings.IndexAny(name, ".=#")] == '#' }

// itemKey returns the name of the Memcached item for key: the prefix, a separator and the encoded key. The
// key is used verbatim if Memcached allows it, otherwise in base64 if that is short enough, and otherwise as
// a hash. Two keys share a name only if their SHA-256 hashes collide, which [decodeItem] detects.
func itemKey(prefix string, key []byte) string {
	room := maxItemKey - len(prefix) - 1
	switch {
	case len(key) <= room && legal(key):
		return prefix + keyRaw + string(key)
	case base64.RawURLEncoding.EncodedLen(len(key)) <= room:
		return prefix + keyBase64 + base64.RawURLEncoding.EncodeToString(key)
	}
	sum := sha256.Sum256(key)
	return prefix + keyHashed + base64.RawURLEncoding.EncodeToString(sum[:])
}

// legal reports whether key contains only bytes that Memcached allows in keys.
func legal(key []byte) bool {
	for _, b := range key {
		if b <= ' ' || b == 0x7f {
			return false
		}
	}
	return true
}

// encodeItem returns the item value that stores e under name. If the name is hashed, the value begins with
// the full key.
func encodeItem(name string, e *kv.Entry) []byte {
	buf := make([]byte, 0, 32+len(e.Key)+len(e.ContentType)+len(e.Value))
	if isHashed(name) {
		buf = append(binary.AppendUvarint(buf, uint64(len(e.Key))), e.Key...)
	}
	return kv.AppendEntry(buf, e)
}

// decodeItem extracts the encoded entry, for [kv.ParseEntry], from the value of the item called name. ok is
// false if the item belongs to another key with the same hash.
func decodeItem(name string, value, key []byte) (entry []byte, ok bool) {
	if !isHashed(name) {
		return value, true
	}
	n, used := binary.Uvarint(value)
	if used <= 0 || n != uint64(len(key)) || !bytes.HasPrefix(value[used:], key) {
		return nil, false
	}
	return value[used+len(key):], true
}
