package scriptstore

import (
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/script"
)

// Each class of scripts may take a share of the store. The node that saves a script removes the oldest
// ones of its class beyond that, so EVAL never displaces a loaded script.

// share returns the part of the store, one by this, that the class may take.
func (c Class) share() int64 {
	if c == Loaded {
		return 4
	}
	return 32
}

// scriptTag starts a record. It is the class of a script of up to smallScript bytes. For a larger one it
// has sizedTag, loadedTag if that is its class, and in the other bits how many quarter doublings larger
// it is at most. Records that earlier releases stored have the tag of a small script, whatever its size.
type scriptTag byte

const (
	smallScript         = 1 << 10
	sizedTag, loadedTag = 0x80, 0x40
)

func newScriptTag(class Class, size int) scriptTag {
	if size <= smallScript {
		return scriptTag(class)
	}
	tag := sizedTag | scriptTag(min(math.Ceil(4*math.Log2(float64(size)/smallScript)), loadedTag-1))
	if class == Loaded {
		tag |= loadedTag
	}
	return tag
}

func (t scriptTag) class() Class {
	switch {
	case t&sizedTag == 0:
		return Class(t)
	case t&loadedTag != 0:
		return Loaded
	}
	return Evaluated
}

// size returns the most bytes that the script has.
func (t scriptTag) size() int {
	if t&sizedTag == 0 {
		return smallScript
	}
	return int(math.Ceil(smallScript * math.Exp2(float64(t%loadedTag)/4)))
}

// limit returns the bytes that a class may take, or 0 if the store has no known size.
func (s *Store) limit(class Class) int {
	if s.Space == nil {
		return 0
	}
	_, total := s.Space.Room()
	return int(total / class.share())
}

// due reports whether a class needs trimming after a script was added. That reads all indexes, so each
// node may exceed the limit by an eighth.
func (s *Store) due(class Class, size, limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.credit == nil {
		s.credit = map[Class]int{}
	}
	s.credit[class] -= size
	if s.credit[class] >= 0 {
		return false
	}
	s.credit[class] = limit / 8
	return true
}

// trim removes the oldest scripts of a class until it is within its limit. It keeps the one just added.
func (s *Store) trim(c Cluster, class Class, added *script.Program) error {
	limit := s.limit(class)
	if limit == 0 || !s.due(class, len(added.Source), limit) {
		return nil
	}
	records, err := indexedScripts(c)
	if err != nil {
		return err
	}
	type stored struct {
		record []byte
		saved  kv.Version
	}
	var scripts []stored
	var reads []kv.Op
	excess := -limit
	for _, record := range records {
		if scriptTag(record[0]).class() != class {
			continue
		}
		excess += scriptTag(record[0]).size()
		if string(record[1:]) != added.SHA {
			read := scriptOp(kv.Get, "script/"+string(record[1:]))
			opkind.OmitValue(&read)
			scripts = append(scripts, stored{record: record})
			reads = append(reads, read)
		}
	}
	if excess <= 0 || len(reads) == 0 {
		return nil
	}
	replies, err := c.Perform(reads...)
	if err != nil {
		return err
	}
	for i := range scripts {
		scripts[i].saved = replies[i].Entry.Version
		if replies[i].Err != nil { // its write has failed, or is in progress
			scripts[i].saved = kv.Version{Time: math.MaxUint64}
			excess -= scriptTag(scripts[i].record[0]).size()
		}
	}
	slices.SortFunc(scripts, func(a, b stored) int { return a.saved.Compare(b.saved) })
	var oldest [][]byte
	for ; excess > 0 && len(scripts) > 0; scripts = scripts[1:] {
		oldest = append(oldest, scripts[0].record)
		excess -= scriptTag(scripts[0].record[0]).size()
	}
	return removeScripts(c, oldest)
}
