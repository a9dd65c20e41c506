package jsonfile

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// This file stops a Converter where it would lose data. Each message names a change to the input and a flag, because
// serve --data has no flags.

// keysOnlyBytes is how many bytes of records may lack values before the first that has one. Import reads further
// ahead than that, so it has then stored nothing.
const keysOnlyBytes = 32 << 10

// Consent lists the losses that the user accepts. Its fields are named after the flags of import.
type Consent struct {
	SkipUnsupported bool
	AllowIncomplete bool
	LastWins        bool
	// Skipped is called by Read for each thing that SkipUnsupported leaves out.
	Skipped func(what string)
}

// RefuseDoubts makes Read fail with [ingest.Doubtf] at a loss that lacks consent. It must be called before the first Read.
func (c *Converter) RefuseDoubts(consent Consent) {
	c.doubts = &doubts{Consent: consent, repeats: ingest.NewRepeats(nil)}
}

// doubts is what a Converter remembers to find losses.
type doubts struct {
	Consent
	repeats    *ingest.Repeats
	hasValue   bool // an entry of etcd had a value
	emptyBytes int  // the size of the records before that one
}

// place names a record in a message.
type place struct {
	record int
	key    string
}

func (p place) String() string { return fmt.Sprintf("record %d, key %.100q", p.record, p.key) }

var (
	// expiringFields tie a key of etcd or Consul to a client. Without them, a lock would be held for ever.
	expiringFields = []string{"lease", "session"}
	// unsupportedFields hold data of the application, for which a record has no field.
	unsupportedFields = []string{"flags", "namespace", "partition"}
	// counterFields are the store's own bookkeeping, like the versions that the cluster assigns anew.
	counterFields = []string{"create_revision", "mod_revision", "version", "createindex", "modifyindex", "lockindex"}
)

// isSet reports whether an entry has a field with a value other than its default.
func (m members) isSet(name string) bool {
	return !slices.Contains([]string{``, `0`, `"0"`, `""`, `null`, `"default"`}, string(m[name]))
}

// checkEntry reports whether to store an entry of Consul or etcd, whose names are in lower case.
func (d *doubts) checkEntry(at place, fields members) (keep bool, err error) {
	if i := slices.IndexFunc(expiringFields, fields.isSet); i >= 0 {
		if !d.SkipUnsupported {
			return false, ingest.Doubtf("%v: it has a %s, but would never expire here; remove such keys from the input, "+
				"or leave them out with import's --skip-unsupported", at, expiringFields[i])
		}
		d.Skipped(fmt.Sprintf("%v, which has a %s", at, expiringFields[i]))
		return false, nil
	}
	for _, name := range unsupportedFields {
		if !fields.isSet(name) {
			continue
		}
		if !d.SkipUnsupported {
			return false, ingest.Doubtf("%v: its %s %.64s cannot be stored; remove that field from the input, "+
				"or store the values without it with import's --skip-unsupported", at, name, fields[name])
		}
		d.Skipped(fmt.Sprintf("the %s %.64s of %v", name, fields[name], at))
	}
	return true, d.checkRepeat(at, fields["value"])
}

// checkRepeat returns a doubt if a key had another value earlier.
func (d *doubts) checkRepeat(at place, value json.RawMessage) error {
	if d.LastWins || !d.repeats.Replaces([]byte(at.key), value) {
		return nil
	}
	return ingest.Doubtf("%v: it would replace an earlier value of that key; remove one of them from the input, "+
		"or keep the later with import's --last-wins", at)
}

// noteEtcdValue looks for an export of only the keys. One entry does not show that, because etcd omits an empty value.
func (d *doubts) noteEtcdValue(at place, fields members) error {
	d.hasValue = d.hasValue || fields["value"] != nil
	d.emptyBytes += len(`{"key_b64":,"value":""}`) + len(fields["key"])
	if d.emptyBytes < keysOnlyBytes {
		return nil
	}
	return d.checkHasValue(at.record)
}

func (d *doubts) checkHasValue(records int) error {
	if d.hasValue || d.emptyBytes == 0 || d.AllowIncomplete {
		return nil
	}
	return ingest.Doubtf("no key up to record %d has a value, as with etcdctl's --keys-only; export the values too, "+
		"or store empty ones with import's --allow-incomplete", records)
}

// checkMore returns a doubt if etcd has said that there are more keys.
func (d *doubts) checkMore(records int, more bool) error {
	if !more || d.AllowIncomplete {
		return nil
	}
	return ingest.Doubtf("etcd has more keys after record %d; export them without --limit, "+
		"or store only this part with import's --allow-incomplete", records)
}
