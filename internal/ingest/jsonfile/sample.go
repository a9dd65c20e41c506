package jsonfile

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

const (
	// sampleObjects is the size of a full Sample.
	sampleObjects = 20
	// maxRecordMembers is the most members that an object can have and still be taken for a faulty record.
	maxRecordMembers = 10
)

func (o object) isRecord() bool {
	isUnknown := func(f field) bool {
		return !slices.Contains(ingest.RecordMembers[:], string(f.name)) && string(f.name) != ingest.DeletedMember
	}
	return !slices.ContainsFunc(o, isUnknown) && o.has("key", "key_b64")
}

func (o object) resemblesRecord() bool {
	return len(o) <= maxRecordMembers && o.anyCase("key", "key_b64", "value", "value_b64", "elements") != nil
}

func (o object) isConsulEntry() bool {
	return o.only("key", "value", "flags", "namespace", "partition", "session", "lockindex", "createindex", "modifyindex") &&
		o.anyCase("key") != nil && o.anyCase("flags", "lockindex", "createindex", "modifyindex") != nil
}

func (o object) isEtcdEntry() bool {
	hasRevision := o.has("create_revision", "mod_revision", "lease")
	hasCounter := json.Unmarshal(o.anyCase("version"), new(json.Number)) == nil && !bytes.Equal(o.anyCase("version"), []byte("null"))
	return o.only("key", "value", "create_revision", "mod_revision", "version", "lease") && o.has("key") && (hasRevision || hasCounter)
}

// isEtcdResponse needs a name as etcd spells it, in lower case. Header or Kvs may be a key of a plain object.
func (o object) isEtcdResponse() bool {
	hasRevision := bytes.Contains(o.lowerCase("header"), []byte(`"revision"`)) || bytes.Contains(o.lowerCase("kvs"), []byte(`_revision"`))
	return hasRevision && o.only(etcdResponseFields...)
}

func (o object) isEtcdV2Response() bool {
	hasNode := func(o object) bool { return bytes.HasPrefix(o.lowerCase("node"), []byte("{")) }
	return o.has("action") && hasNode(o) && hasNode(o.withoutReplaced())
}

// Sample is the first objects of a list.
type Sample []object

// Content returns Records, ConsulEntries, EtcdEntries or Rows.
func (s Sample) Content() Content {
	switch {
	case len(s) == 0:
		return Records
	case s[0].isConsulEntry() && s.isBase64("value"):
		return ConsulEntries
	case s[0].isEtcdEntry() && s.isBase64("key") && s.isBase64("value"):
		return EtcdEntries
	case s[0].isRecord():
		return Records
	}
	return Rows
}

// isBase64 reports whether a field is base64 in all objects that have it.
func (s Sample) isBase64(name string) bool {
	return !slices.ContainsFunc(s, func(o object) bool {
		value := o.anyCase(name)
		return value != nil && json.Unmarshal(value, new([]byte)) != nil
	})
}

// HasKey reports whether there is a first object, and it has the key of a record.
func (s Sample) HasKey() bool { return len(s) > 0 && s[0].has("key", "key_b64") }

// StartsWithRecord reports whether the first object is a record with a value.
func (s Sample) StartsWithRecord() bool {
	return len(s) > 0 && s[0].isRecord() && s[0].has("value", "value_b64", "elements")
}

// IsExport reports whether the objects are records that hold more than a plain key and value.
func (s Sample) IsExport() bool {
	return s.StartsWithRecord() && slices.ContainsFunc(s, object.hasMetadata)
}

// hasMetadata reports whether the object, as a record, holds more than a plain key and value.
func (o object) hasMetadata() bool {
	return o.has("key_b64", "value_b64", "content_type", "expires", "ttl", "db", "elements")
}

// Paths returns the paths of the fields of the first object, which must exist.
func (s Sample) Paths() []string { return s[0].paths("", maxListDepth) }

// IsFull reports whether the list may have more objects than the sample.
func (s Sample) IsFull() bool { return len(s) == sampleObjects }

// MayBeEncoded reports whether the objects have only a key and a value that is valid base64, like those of other stores.
func (s Sample) MayBeEncoded() bool {
	return len(s[0]) == 2 && s[0].only("key", "value") && s.isBase64("value")
}

// Identifies reports whether a template gives each object a key of its own.
func (s Sample) Identifies(t *ingest.Template) bool {
	keys := map[string]bool{}
	for _, o := range s {
		if key, err := o.appendKey(nil, t); err == nil {
			keys[string(key)] = true
		}
	}
	return len(keys) == len(s)
}

// RepeatsFields reports whether a later object has all fields of the first, as the rows of a table do.
func (s Sample) RepeatsFields() bool {
	hasAll := func(later object) bool {
		return !slices.ContainsFunc(s[0], func(f field) bool { return !later.has(string(f.name)) })
	}
	return len(s) > 1 && len(s[0]) > 0 && slices.ContainsFunc(s[1:], hasAll)
}
