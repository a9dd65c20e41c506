package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// record is a parsed line of a backup.
type record struct {
	line      []byte // without the newline; valid until the next record is read
	partition int    // the key's partition
	key       string // in stored form, by which backups are sorted
	deleted   bool
	expires   time.Time // zero if the key never expires
	// A large collection takes several lines. part counts them from 1, and all but the last have more.
	part int
	more bool
	// invalid is why the record cannot be restored. Only key is set then, if it could be read.
	invalid error
}

func (r *record) compare(with *record) int {
	return cmp.Or(cmp.Compare(r.partition, with.partition), cmp.Compare(r.key, with.key))
}

// continues reports whether r is the next part of the collection in previous.
func (r *record) continues(previous *record) bool {
	return previous.more && r.key == previous.key && r.part == previous.part+1
}

var (
	errParts    = errors.New("the parts of a collection are incomplete or out of order")
	errRepeated = errors.New("the backup has another record of this key")
)

// parseRecord parses a line of a backup. partitions is the partition count from its manifest.
func parseRecord(line []byte, partitions int) (record, error) {
	var doc struct { // A subset of client.Record. The value is passed on without being decoded.
		Key     *string      `json:"key"`
		KeyB64  []byte       `json:"key_b64"`
		DB      namespace.ID `json:"db"`
		Deleted bool         `json:"deleted"`
		Expires time.Time    `json:"expires"`
		Part    int          `json:"part"`
		More    bool         `json:"more"`
	}
	if err := json.Unmarshal(line, &doc); err != nil {
		return record{}, err
	}
	key := string(doc.KeyB64)
	if doc.Key != nil {
		key = *doc.Key
	}
	if doc.DB >= namespace.Databases {
		return record{}, fmt.Errorf("database %d does not exist", doc.DB)
	}
	key = string(doc.DB.Key([]byte(key)))
	return record{
		line: line, partition: kv.Partition([]byte(key), partitions), key: key,
		deleted: doc.Deleted, expires: doc.Expires, part: doc.Part, more: doc.More,
	}, nil
}
