package stream

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// Check returns an error if no command could have stored a record.
func Check(r Record) error {
	switch r := r.(type) {
	case Meta:
		if r.EntriesAdded < 0 || r.LastID.Less(r.MaxDeletedID) {
			return errors.New("the number of added entries is negative, or the greatest deleted ID is above the last ID")
		}
	case Entry:
		if fields, _ := r.Size(); r.ID == (ID{}) || fields == 0 || fields%2 != 0 {
			return errors.New("an entry needs an ID above 0-0 and at least one field, each with a value")
		}
	case Group:
		if r.EntriesRead < Unknown {
			return errors.New("the number of read entries is negative")
		}
	case Consumer:
		if r.SeenAt < 0 || r.ActiveAt < Unknown {
			return errors.New("a consumer's time is negative")
		}
	case Pending:
		if r.DeliveredAt < 0 || r.Deliveries < 0 {
			return errors.New("a delivery time or count is negative")
		}
	case nil:
		return errors.New("an element is of an unknown kind")
	}
	return nil
}

// Validate returns an error unless elements, in any order and with distinct names, are a whole and
// consistent stream. A Stream does not panic on others, but its results may contradict each other.
func Validate(elements []collection.Element) error {
	byName := make(map[string]collection.Element, len(elements))
	entries := 0
	for _, e := range elements {
		byName[string(e.Name)] = e
		if bytes.HasPrefix(e.Name, prefix(kindEntry)) {
			entries++
		}
	}
	v := validator{get: func(name []byte) (collection.Element, bool) {
		e, found := byName[string(name)]
		return e, found
	}}
	return v.validate(elements, entries)
}

// ValidateRange is the part of [Validate] that concerns the elements [from, to) of a stream.
func ValidateRange(c *collection.Collection, from, to int) error {
	v := validator{get: c.Get}
	return v.validate(c.Slice(from, to), Open(c).AllEntries().Len())
}

type validator struct {
	get  func(name []byte) (collection.Element, bool)
	meta Meta
}

// validate checks elements of a stream that has the given number of entries.
func (v *validator) validate(elements []collection.Element, entries int) error {
	meta, found := v.get(prefix(kindMeta))
	if !found {
		return errors.New("the stream's metadata is missing")
	}
	v.meta = decodeMeta(meta)
	for _, e := range elements {
		r := Decode(e)
		if err := errors.Join(Check(r), v.checkReferences(r)); err != nil {
			return err
		}
	}
	if v.meta.EntriesAdded < int64(entries) {
		return fmt.Errorf("the stream has %d entries, but only %d were added", entries, v.meta.EntriesAdded)
	}
	return nil
}

func (v *validator) has(name []byte) bool {
	_, found := v.get(name)
	return found
}

func (v *validator) checkReferences(r Record) error {
	switch r := r.(type) {
	case Entry:
		if v.meta.LastID.Less(r.ID) {
			return fmt.Errorf("entry %s is above the last ID, %s", r.ID, v.meta.LastID)
		}
	case Consumer:
		if !v.has(groupName(r.Group)) {
			return fmt.Errorf("group %.64q of consumer %.64q is missing", r.Group, r.Name)
		}
	case Pending:
		if !v.has(consumerName(r.Group, r.Consumer)) || !v.has(r.owner().Element().Name) {
			return fmt.Errorf("pending entry %s of group %.64q lacks its consumer or owner", r.ID, r.Group)
		}
	case Owner:
		if p, found := v.get(pendingName(r.Group, r.ID)); !found || !bytes.Equal(decodePending(p).Consumer, r.Consumer) {
			return fmt.Errorf("entry %s is not pending for its owner %.64q in group %.64q", r.ID, r.Consumer, r.Group)
		}
	}
	return nil
}
