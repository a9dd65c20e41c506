package command

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/kv"
)

// Each script is stored in the internal key "script/SHA". Internal keys cannot be listed, so the keys
// "scripts/0" to "scripts/f" index them by first digit, for SCRIPT FLUSH and for eviction. An index
// is a sequence of records, oldest first: a class and a SHA in hexadecimal.

type scriptClass byte

const (
	loadedScript    scriptClass = 'l' // by SCRIPT LOAD
	evaluatedScript scriptClass = 'e' // by EVAL; some applications generate these without end
)

// perIndex returns how many scripts of the class an index holds.
func (c scriptClass) perIndex() int {
	if c == loadedScript {
		return 256
	}
	return 32
}

const (
	// indexFunction takes "add" and a record, and answers with the SHA that it evicted, if any; or it
	// takes "remove" and records.
	indexFunction = "redis script index"

	shaDigits    = 40
	recordBytes  = 1 + shaDigits
	hexadecimals = "0123456789abcdef"

	// scriptRecheck is how long a node may overlook another node's SCRIPT FLUSH.
	scriptRecheck = time.Second
	maxKnownBytes = 8 << 20
	knownOverhead = 256
)

func scriptOp(verb kv.Verb, name string) kv.Op {
	return kv.Op{Verb: verb, Entry: kv.Entry{Key: namespace.Internal.Key([]byte(name))}}
}

func indexUpdate(action string, records []byte) kv.Op {
	op := scriptOp(kv.Update, "scripts/"+string(records[1:2]))
	op.Change = &kv.Change{Func: indexFunction, Args: [][]byte{[]byte(action), records}}
	return op
}

// updateScriptIndex is indexFunction.
func updateScriptIndex(old *kv.Entry, args [][]byte, _ int64) (next *kv.Entry, evicted []byte, err error) {
	if len(args) != 2 || len(args[1]) < recordBytes {
		return nil, nil, errJobFormat
	}
	var records [][]byte
	if old != nil {
		records = slices.Collect(slices.Chunk(old.Value, recordBytes))
	}
	listed := func(record []byte) bool { return bytes.Contains(args[1], record[1:]) }
	adding, class := string(args[0]) == "add", scriptClass(args[1][0])
	if adding && class == evaluatedScript && slices.ContainsFunc(records, listed) {
		return old, nil, nil
	}
	if records = slices.DeleteFunc(records, listed); adding {
		records = append(records, args[1])
		room := class.perIndex()
		for i, record := range slices.Backward(records) {
			if scriptClass(record[0]) == class {
				room--
			}
			if room < 0 {
				evicted, records = record[1:], slices.Delete(records, i, i+1)
				break
			}
		}
	}
	if len(records) > 0 {
		next = &kv.Entry{Value: slices.Concat(records...)}
	}
	return next, evicted, nil
}

// scriptStore reads and writes the cluster's scripts, and caches them.
type scriptStore struct {
	mu    sync.Mutex             // guards known, size
	known map[string]knownScript // by SHA
	size  int
}

type knownScript struct {
	source  []byte
	checked time.Time
}

// cached returns a script's source if it is known. One caller per scriptRecheck is told that it is stale.
func (s *scriptStore) cached(sha string) (source []byte, known, stale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, known := s.known[sha]
	if stale = known && time.Since(k.checked) > scriptRecheck; stale {
		s.known[sha] = knownScript{k.source, time.Now()}
	}
	return k.source, known, stale
}

func (s *scriptStore) remember(sha string, source []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil || s.size > maxKnownBytes {
		s.known, s.size = map[string]knownScript{}, 0
	}
	if _, known := s.known[sha]; !known {
		s.size += len(source) + knownOverhead
	}
	s.known[sha] = knownScript{source, time.Now()}
}

// lookUp returns a script's source. A cached script keeps working while its replicas are unavailable.
func (s *scriptStore) lookUp(c *Client, sha string) ([]byte, error) {
	source, known, stale := s.cached(sha)
	if !known {
		return s.fetch(c, sha)
	}
	if stale {
		if _, err := s.fetch(c, sha); errors.Is(err, errNoScript) {
			return nil, err
		}
	}
	return source, nil
}

// fetch reads a script from the cluster, and updates the cache.
func (s *scriptStore) fetch(c *Client, sha string) ([]byte, error) {
	if len(sha) != shaDigits {
		return nil, errNoScript
	}
	replies, err := c.perform(scriptOp(kv.Get, "script/"+sha))
	if err != nil {
		return nil, err
	}
	if replies[0].Err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.known, sha)
		return nil, errNoScript
	}
	source := bytes.Clone(replies[0].Entry.Value)
	s.remember(sha, source)
	return source, nil
}

// offer stores the script of an EVAL unless the cluster has it.
func (s *scriptStore) offer(c *Client, p *script.Program) {
	_, err := s.lookUp(c, p.SHA)
	if errors.Is(err, errNoScript) {
		err = s.save(c, p, evaluatedScript)
	}
	if err != nil { // EVAL works regardless, for example on a full store; try again after scriptRecheck
		s.remember(p.SHA, p.Source)
	}
}

// save updates the index first, so that a failure leaves no script that SCRIPT FLUSH cannot find.
func (s *scriptStore) save(c *Client, p *script.Program, class scriptClass) error {
	replies, err := c.perform(indexUpdate("add", append([]byte{byte(class)}, p.SHA...)))
	if err != nil {
		return err
	}
	ops := []kv.Op{scriptOp(kv.Put, "script/"+p.SHA)}
	ops[0].Value = p.Source
	if evicted := replies[0].Entry.Value; len(evicted) > 0 {
		ops = append(ops, scriptOp(kv.Delete, "script/"+string(evicted)))
	}
	if _, err = c.perform(ops...); err == nil {
		s.remember(p.SHA, p.Source)
	}
	return err
}

func (s *scriptStore) flush(c *Client) error {
	var reads, deletes, updates []kv.Op
	for _, digit := range hexadecimals {
		reads = append(reads, scriptOp(kv.Get, "scripts/"+string(digit)))
	}
	indexes, err := c.perform(reads...)
	for i := range indexes {
		if records := indexes[i].Entry.Value; indexes[i].Err == nil && len(records) >= recordBytes {
			updates = append(updates, indexUpdate("remove", records))
			for record := range slices.Chunk(records, recordBytes) {
				deletes = append(deletes, scriptOp(kv.Delete, "script/"+string(record[1:])))
			}
		}
	}
	for _, ops := range [][]kv.Op{deletes, updates} {
		if err == nil && len(ops) > 0 {
			_, err = c.perform(ops...)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = nil
	return err
}
