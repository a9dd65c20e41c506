package command

import (
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// shortcutProgram takes an encoded job of commands, and gives them the side effects that they have without an
	// executor. Its answer has the job's Lookups, and then the answer of jobProgram. An executor of an earlier release
	// does not know it, and so runs nothing.
	shortcutProgram = "redis shortcut"

	// maxShortcutValue limits the values that a shortcut changes, because a claim rewrites its key's value.
	maxShortcutValue = 32 << 10

	// errNoShortcut ends a sequence, and never reaches a client.
	errNoShortcut = kv.Refusal("ERR the command must run by itself")
)

// Lookups counts the keys that read commands have found, and those that they have not.
type Lookups struct{ Hits, Misses int }

// Shortcut returns the request that runs jobs without scripts in order. The answer of each is for [Lookups.Take].
func Shortcut(jobs []Job) txn.Request { return sequenceOf(shortcutProgram, jobs) }

// Take adds the lookups in the answer of a shortcut's job, and returns the rest for DecodeAnswer.
func (l *Lookups) Take(answer []byte) []byte {
	d := txn.Decode(answer)
	l.Hits += d.Int()
	l.Misses += d.Int()
	return d.Bytes()
}

// runShortcut is shortcutProgram.
func (e *Engine) runShortcut(tx *txn.Tx, args [][]byte) ([]byte, error) {
	j, err := decodeJob(args)
	if err != nil {
		return nil, err
	}
	var lookups Lookups
	isMulti := len(j.Steps) > 1
	for _, step := range j.Steps {
		row, err := e.commands.Find(step.Args)
		if err != nil || row.data == nil || row.data.Authorize(j.Grant, step.DB, step.Args) != nil {
			return nil, errNoShortcut
		}
		access := row.data.Access
		if isMulti && access == Remove { // A MULTI writes no tombstone for a missing key, which would abort its watchers.
			access = Modify
		}
		for key := range row.Keys.Of(step.Args) {
			if len(key) == 0 || len(key) > MaxKey || !prepareShortcut(tx, access, step.DB.Key(key), &lookups) {
				return nil, errNoShortcut
			}
		}
	}
	out, err := e.runDecoded(tx, j)
	if err != nil {
		return nil, err
	}
	replies, err := out.join()
	if isMulti { // The lookups of a MULTI do not count.
		lookups = Lookups{}
	}
	var answer txn.Encoder
	answer.Int(lookups.Hits)
	answer.Int(lookups.Misses)
	answer.Bytes(replies)
	return answer, err
}

// prepareShortcut looks at a stored key before its command runs, and reports whether that may run in a shortcut.
func prepareShortcut(tx *txn.Tx, access Access, key []byte, lookups *Lookups) bool {
	tx.Prefetch(key)
	tx.Borrow(key)
	old := tx.Get(key)
	switch {
	case access == Read && old == nil:
		lookups.Misses++
	case access == Read:
		lookups.Hits++
	case old != nil:
		return len(old.Value) <= maxShortcutValue
	case access == Remove && tx.Expired(key) != 0: // A tombstone would swallow its keyspace event.
		return false
	case access == Remove:
		// An expired entry becomes a tombstone. It outranks an earlier write that has failed and may still be on one replica.
		tx.Set(key, kv.Entry{Expires: 1})
	}
	return true
}
