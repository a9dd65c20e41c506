package ingest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Dialect is the way in which a JSON file holds keys and values.
type Dialect string

// The dialects. Those other than Records are named as in the flag --format.
const (
	Records Dialect = ""       // {"key":...,"value":...} objects, as an export writes them
	Object  Dialect = "object" // one object whose members are the keys
	Consul  Dialect = "consul" // consul kv export, or Consul's GET /v1/kv/?recurse
	Etcd    Dialect = "etcd"   // etcdctl get -w json, or the response to /v3/kv/range
)

const (
	// dialectBytes limits how far DetectDialect reads.
	dialectBytes = 16 << 20
	// maxRecordMembers is the most members that an object can have and still be taken for a faulty record.
	maxRecordMembers = 10
)

// DetectDialect consumes the first object of the input, and returns its dialect. If in doubt, it returns
// Records, whose parser rejects every unknown field. The error says why the JSON fits no dialect.
func DetectDialect(input io.Reader) (Dialect, error) {
	limited := &io.LimitedReader{R: input, N: dialectBytes}
	d := json.NewDecoder(limited)
	first, _ := d.Token() // the parser of records reports syntax errors
	if first == json.Delim('[') {
		var entry members
		if d.Decode(&entry) == nil && entry.isConsulEntry() {
			return Consul, nil
		}
	}
	if first != json.Delim('{') {
		return Records, nil
	}
	object, err := readMembers(d)
	switch {
	case object.isEtcdResponse():
		return Etcd, nil
	case object["action"] != nil && bytes.HasPrefix(object["node"], []byte("{")):
		return Records, errors.New("it is a response of etcd's v2 API; convert it to records of key and value, or export with etcdctl get -w json")
	case object.isRecord():
		return Records, nil
	case limited.N == 0:
		return Object, nil
	case err != nil:
		return Records, err
	case len(object) == 0, d.More(): // More: several objects are rows, not maps of keys
		return Records, nil
	}
	if name, ok := object.wrappedRecords(); ok {
		return Records, fmt.Errorf("its records are inside the member %.64q; extract that array, or use --format object to store it as one value", name)
	}
	return Object, nil
}

var errNameNotUTF8 = errors.New("a key is not UTF-8, or contains U+FFFD; save the file as UTF-8, or use records with key_b64")

// nextName reads the name of an object's next member. ok is false after an error or the closing brace.
func nextName(d *json.Decoder) (name string, ok bool, err error) {
	token, err := d.Token()
	name, ok = token.(string)
	if strings.Contains(name, "\ufffd") { // the decoder's replacement for invalid text
		return "", false, errNameNotUTF8
	}
	return name, ok, unexpectedEnd(err)
}

// readMembers reads an object whose opening brace has been read. After an error, it returns the
// members so far.
func readMembers(d *json.Decoder) (members, error) {
	object := members{}
	for {
		name, ok, err := nextName(d)
		if !ok {
			return object, err
		}
		var value json.RawMessage
		err = d.Decode(&value)
		object[name] = value
		if err != nil {
			return object, unexpectedEnd(err)
		}
	}
}

// unexpectedEnd keeps the end of the input inside a value from being taken for a regular one.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// members is a JSON object.
type members map[string]json.RawMessage

// has reports whether the object has one of the names, in any letter case.
func (m members) has(names ...string) bool {
	for name := range m {
		if slices.Contains(names, strings.ToLower(name)) {
			return true
		}
	}
	return false
}

// only reports whether the object has no other names, in any letter case.
func (m members) only(names ...string) bool {
	for name := range m {
		if !slices.Contains(names, strings.ToLower(name)) {
			return false
		}
	}
	return true
}

func (m members) isRecord() bool {
	return len(m) <= maxRecordMembers && m.has("key", "key_b64", "value", "value_b64", "elements")
}

func (m members) isConsulEntry() bool {
	return m.has("key") && m.has("flags") &&
		m.only("key", "value", "flags", "namespace", "partition", "session", "lockindex", "createindex", "modifyindex")
}

func (m members) isEtcdResponse() bool {
	hasRevision := bytes.Contains(m["header"], []byte(`"revision"`)) || bytes.Contains(m["kvs"], []byte(`_revision"`))
	return hasRevision && m.only("header", "kvs", "count", "more")
}

// wrappedRecords returns the name of a member that is an array of records, as in {"records":[...]}.
func (m members) wrappedRecords() (name string, ok bool) {
	if len(m) > maxRecordMembers {
		return "", false
	}
	for name, value := range m {
		var rows []members
		if json.Unmarshal(value, &rows) == nil && len(rows) > 0 && rows[0].has("key") && rows[0].has("value") {
			return name, true
		}
	}
	return "", false
}
