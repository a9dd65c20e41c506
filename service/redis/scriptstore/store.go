// Package scriptstore makes loaded Lua scripts available to all nodes, and caches them.
package scriptstore

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/script"
)

// Each script is stored in the internal key "script/SHA". Internal keys cannot be listed, so the keys
// "scripts/0" to "scripts/f" index them by first digit, for SCRIPT FLUSH and for eviction. An index
// is a sequence of records, oldest first: a tag and a SHA in hexadecimal. The indexes limit the number
// of scripts, and trim.go their bytes.

// ErrNoScript is the reply for an unknown script.
const ErrNoScript = resp.Error("NOSCRIPT No matching script. Please use EVAL.")

const errFormat = kv.Refusal("ERR the nodes disagree about the format of the script index; upgrade all nodes")

// Cluster performs operations on stored keys. Its error is an error reply, and a missing key is no error.
type Cluster interface {
	Perform(ops ...kv.Op) ([]node.Reply, error)
}

// Class says how a script was stored. Each class has its own limits.
type Class byte

// The classes.
const (
	Loaded    Class = 'l' // by SCRIPT LOAD
	Evaluated Class = 'e' // by EVAL; some applications generate these without end
)

// perIndex returns how many scripts of the class an index holds.
func (c Class) perIndex() int {
	if c == Loaded {
		return 256
	}
	return 32
}

const (
	// IndexFunction takes "add" and a record, and answers with the SHA that it evicted, if any; or it
	// takes "remove" and records.
	IndexFunction = "redis script index"

	shaDigits    = 40
	recordBytes  = 1 + shaDigits
	hexadecimals = "0123456789abcdef"

	// scriptRecheck is how long a node may overlook another node's SCRIPT FLUSH.
	scriptRecheck = time.Second
	knownOverhead = 256
)

func scriptOp(verb kv.Verb, name string) kv.Op {
	return kv.Op{Verb: verb, Entry: kv.Entry{Key: namespace.Internal.Key([]byte(name))}}
}

// indexOf returns the name of the index for a record.
func indexOf(record []byte) string { return "scripts/" + string(record[1:2]) }

func indexUpdate(action string, records []byte) kv.Op {
	op := scriptOp(kv.Update, indexOf(records))
	op.Change = &kv.Change{Func: IndexFunction, Args: [][]byte{[]byte(action), records}}
	return op
}

// UpdateIndex is IndexFunction.
func UpdateIndex(old *kv.Entry, args [][]byte, _ int64) (next *kv.Entry, evicted []byte, err error) {
	if len(args) != 2 || len(args[1]) < recordBytes {
		return nil, nil, errFormat
	}
	var records [][]byte
	if old != nil {
		records = slices.Collect(slices.Chunk(old.Value, recordBytes))
	}
	listed := func(record []byte) bool { return bytes.Contains(args[1], record[1:]) }
	adding := string(args[0]) == "add"
	class := scriptTag(args[1][0]).class()
	if adding && class == Evaluated && slices.ContainsFunc(records, listed) {
		return old, nil, nil
	}
	records = slices.DeleteFunc(records, listed)
	if adding {
		records = append(records, args[1])
		room := class.perIndex()
		for i, record := range slices.Backward(records) {
			if scriptTag(record[0]).class() == class {
				room--
			}
			if room < 0 {
				evicted = record[1:]
				records = slices.Delete(records, i, i+1)
				break
			}
		}
	}
	if len(records) > 0 {
		next = &kv.Entry{Value: slices.Concat(records...)}
	}
	return next, evicted, nil
}

// Store reads and writes the cluster's scripts, and caches them. The zero value is ready to use, and
// it is safe for concurrent use.
type Store struct {
	// Space is the store whose size limits the scripts. It may be nil.
	Space kv.Bounded

	mu    sync.Mutex             // guards all below
	known map[string]knownScript // by SHA
	size  int
	// credit is how many bytes this node may save before it trims a class again.
	credit map[Class]int
}

type knownScript struct {
	source  []byte
	checked time.Time
}

// cached returns a script's source if it is known. One caller per scriptRecheck is told that it is stale.
func (s *Store) cached(sha string) (source []byte, known, stale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, known := s.known[sha]
	stale = known && time.Since(k.checked) > scriptRecheck
	if stale {
		s.known[sha] = knownScript{k.source, time.Now()}
	}
	return k.source, known, stale
}

func (s *Store) remember(sha string, source []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.known[sha]; !known && (s.known == nil || s.size+len(source) > script.CacheBytes()) {
		s.known = map[string]knownScript{}
		s.size = 0
	}
	if _, known := s.known[sha]; !known {
		s.size += len(source) + knownOverhead
	}
	s.known[sha] = knownScript{source, time.Now()}
}

// LookUp returns a script's source. A cached script keeps working while its replicas are unavailable.
func (s *Store) LookUp(c Cluster, sha string) ([]byte, error) {
	source, known, stale := s.cached(sha)
	if !known {
		return s.Fetch(c, sha)
	}
	if stale {
		if _, err := s.Fetch(c, sha); errors.Is(err, ErrNoScript) {
			return nil, err
		}
	}
	return source, nil
}

// Fetch reads a script from the cluster, and updates the cache.
func (s *Store) Fetch(c Cluster, sha string) ([]byte, error) {
	if len(sha) != shaDigits {
		return nil, ErrNoScript
	}
	replies, err := c.Perform(scriptOp(kv.Get, "script/"+sha))
	if err != nil {
		return nil, err
	}
	if replies[0].Err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.known, sha)
		return nil, ErrNoScript
	}
	source := bytes.Clone(replies[0].Entry.Value)
	s.remember(sha, source)
	return source, nil
}

// Offer stores the script of an EVAL unless the cluster has it.
func (s *Store) Offer(c Cluster, p *script.Program) {
	_, err := s.LookUp(c, p.SHA)
	if errors.Is(err, ErrNoScript) {
		err = s.Save(c, p, Evaluated)
	}
	if err != nil { // EVAL works regardless, for example on a full store; try again after scriptRecheck
		s.remember(p.SHA, p.Source)
	}
}

// Save updates the index first, so that a failure leaves no script that SCRIPT FLUSH cannot find. It checks the index
// afterward, because a concurrent removal may have dropped the record.
func (s *Store) Save(c Cluster, p *script.Program, class Class) error {
	record := append([]byte{byte(newScriptTag(class, len(p.Source)))}, p.SHA...)
	if err := addRecord(c, record); err != nil {
		return err
	}
	trimErr := s.trim(c, class, p) // first, because the store may be full
	put := scriptOp(kv.Put, "script/"+p.SHA)
	put.Value = p.Source
	_, err := c.Perform(put)
	if err == nil {
		s.remember(p.SHA, p.Source)
		_ = restoreRecord(c, record) // The script is stored and usable even if this fails.
	}
	if trimErr != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.credit, class) // the next script tries again
	}
	return err
}

// addRecord adds a record to its index, and deletes the script that it displaces.
func addRecord(c Cluster, record []byte) error {
	replies, err := c.Perform(indexUpdate("add", record))
	if err != nil {
		return err
	}
	if evicted := replies[0].Entry.Value; len(evicted) > 0 {
		_, err = c.Perform(scriptOp(kv.Delete, "script/"+string(evicted)))
	}
	return err
}

// restoreRecord adds a record again if its index lacks the script. Usually that takes only a read.
func restoreRecord(c Cluster, record []byte) error {
	replies, err := c.Perform(scriptOp(kv.Get, indexOf(record)))
	if err != nil {
		return err
	}
	if replies[0].Err == nil && bytes.Contains(replies[0].Entry.Value, record[1:]) {
		return nil
	}
	return addRecord(c, record)
}

// indexedScripts returns the records of all indexes.
func indexedScripts(c Cluster) (records [][]byte, err error) {
	var reads []kv.Op
	for _, digit := range hexadecimals {
		reads = append(reads, scriptOp(kv.Get, "scripts/"+string(digit)))
	}
	indexes, err := c.Perform(reads...)
	for i := range indexes {
		if index := indexes[i].Entry.Value; indexes[i].Err == nil {
			records = slices.AppendSeq(records, slices.Chunk(index[:len(index)-len(index)%recordBytes], recordBytes))
		}
	}
	return records, err
}

// removeScripts deletes scripts, and then their records. It then deletes the scripts again, because one that was
// saved in between has lost its record.
func removeScripts(c Cluster, records [][]byte) error {
	if len(records) == 0 {
		return nil
	}
	var deletes, updates []kv.Op
	byIndex := map[byte][]byte{}
	for _, record := range records {
		deletes = append(deletes, scriptOp(kv.Delete, "script/"+string(record[1:])))
		byIndex[record[1]] = append(byIndex[record[1]], record...)
	}
	for _, listed := range byIndex {
		updates = append(updates, indexUpdate("remove", listed))
	}
	for _, ops := range [][]kv.Op{slices.Clone(deletes), updates, deletes} {
		if _, err := c.Perform(ops...); err != nil {
			return err
		}
	}
	return nil
}

// Flush removes all scripts from the cluster.
func (s *Store) Flush(c Cluster) error {
	records, err := indexedScripts(c)
	if err == nil {
		err = removeScripts(c, records)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = nil
	return err
}
