package rediskv

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// One script call handles at most pieceEntries entries, or fewer once their size exceeds pieceBytes.
	// Calls must be short, because Redis serves no other client while a script runs.
	pieceEntries = 128
	pieceBytes   = 256 << 10
	// Apply keeps at most windowEntries entries in flight, or fewer if their size would exceed windowBytes.
	windowEntries = 2048
	windowBytes   = 4 << 20
)

// Apply implements [kv.Store]. It splits the batch into pieces, each of which Redis applies atomically. If
// the server is full, Apply skips the values, still stores all tombstones, and returns [kv.ErrFull].
func (s *Store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	clear(done)
	if len(entries) == 0 {
		return s.do(ctx, "apply", func(context.Context) error { return nil })
	}
	var full error
	for len(entries) > 0 {
		n := window(entries)
		w := &writing{store: s, entries: entries[:n], data: encode(entries[:n])}
		if done != nil {
			w.done = done[:n]
			done = done[n:]
		}
		err := w.write(ctx)
		if err != nil && !errors.Is(err, kv.ErrFull) {
			return err
		}
		if err != nil {
			full = err
		}
		entries = entries[n:]
	}
	return full
}

// window returns how many of the leading entries may be in flight at once.
func window(entries []kv.Entry) int {
	size := 0
	for i := range entries {
		size += len(entries[i].Key) + len(entries[i].Value)
		if i == windowEntries || (i > 0 && size > windowBytes) {
			return i
		}
	}
	return len(entries)
}

// encode returns the [kv.AppendEntry] encoding of each entry.
func encode(entries []kv.Entry) [][]byte {
	size := 0
	for i := range entries {
		size += len(entries[i].Value) + len(entries[i].ContentType) + 32
	}
	data := make([][]byte, len(entries))
	buf := make([]byte, 0, size)
	for i := range entries {
		start := len(buf)
		buf = kv.AppendEntry(buf, &entries[i])
		data[i] = buf[start:len(buf):len(buf)]
	}
	return data
}

// writing is the state of one window of entries while it is being applied.
type writing struct {
	store   *Store
	entries []kv.Entry
	done    []kv.Applied // may be nil
	data    [][]byte     // the encoded entries
	pieces  []*piece     // the pieces that have not been applied yet
	full    bool         // an entry was rejected because the server is full
}

// piece is the input and reply of one script call. All its entries belong to the same group.
type piece struct {
	at     []int    // indices into writing.entries
	keys   []string // the script's KEYS: the group's statistics keys, each entry's partition, and the guard
	args   []any    // the script's ARGV
	size   int      // total size of the entries in bytes
	script *script
	answer *command
}

// write applies the window's entries. If it considered all of them but some did not fit, the error wraps
// kv.ErrFull.
func (w *writing) write(ctx context.Context) error {
	w.cut()
	err := w.store.do(ctx, "apply", w.send)
	if err == nil && w.full {
		err = w.store.explain("apply", kv.ErrFull)
	}
	return err
}

// cut splits the entries into pieces by group. Entries with the same key keep their order.
func (w *writing) cut() {
	s := w.store
	open := make(map[int]*piece) // the piece being filled for each group
	for i := range w.entries {
		e := &w.entries[i]
		partition, group := s.layout.place(e.Key)
		p := open[group]
		if p == nil || len(p.at) == pieceEntries || p.size > pieceBytes {
			p = &piece{keys: s.layout.statsKeys(group), args: []any{s.guardValue(), 1}, script: s.scripts.apply}
			open[group] = p
			w.pieces = append(w.pieces, p)
		}
		p.at = append(p.at, i)
		p.keys = append(p.keys, s.layout.hash(partition))
		p.args = append(p.args, e.Key, w.data[i])
		p.size += len(e.Key) + len(w.data[i])
	}
	for _, p := range w.pieces {
		_, group := s.layout.place(w.entries[p.at[0]].Key)
		p.keys = append(p.keys, s.guard(group))
	}
}

// send sends the pieces that have not been applied yet. If the server rejects a piece because it is full,
// send immediately resends it with a script that stores only its tombstones.
func (w *writing) send(ctx context.Context) error {
	for {
		w.call(ctx)
		var failed error
		again := false
		w.pieces = slices.DeleteFunc(w.pieces, func(p *piece) bool {
			err := w.readReply(p)
			switch {
			case err == nil:
				return true
			case isRedisError(err, "OOM") && p.script == w.store.scripts.apply:
				p.script = w.store.scripts.applyFull
				p.args[1] = 0
				again = true
			default:
				// Prefer a permanent error, so that the caller retries only if all errors are transient.
				if failed == nil || retryable(failed) {
					failed = err
				}
			}
			return false
		})
		if failed != nil || !again {
			return failed
		}
	}
}

// call sends all pending pieces and waits for the replies.
func (w *writing) call(ctx context.Context) {
	calls := make([]*command, len(w.pieces))
	for i, p := range w.pieces {
		p.answer = p.script.call(p.keys, p.args...)
		calls[i] = p.answer
	}
	w.store.client.send(ctx, calls...)
}

// readReply parses the script's reply to a piece, and records each entry's previous and current version in
// w.done. It sets w.full if an entry did not fit.
func (w *writing) readReply(p *piece) error {
	answer, err := redis.Values(p.answer.result())
	if err != nil {
		return err
	}
	if len(answer) != len(p.at) {
		return fmt.Errorf("%w: %d replies for %d entries", kv.ErrCorrupt, len(answer), len(p.at))
	}
	for n, i := range p.at {
		text, ok := answer[n].([]byte)
		if !ok {
			w.full = true
			continue
		}
		done, err := applied(w.entries[i].Version, text)
		if err != nil {
			return err
		}
		if w.done != nil {
			w.done[i] = done
		}
	}
	return nil
}

// applied decodes the script's reply for one entry with the given version. See applyBody for the format.
func applied(version kv.Version, answer []byte) (kv.Applied, error) {
	if len(answer) == 0 {
		return kv.Applied{Held: version}, nil
	}
	lost := len(answer) < kv.RankSize // A version without flags means that the stored entry won.
	if lost {
		answer = append(answer, 0)
	}
	was, _, err := kv.Rank(answer)
	if err != nil || !lost {
		return kv.Applied{Held: version, Was: was}, err
	}
	return kv.Applied{Held: was, Was: was}, nil
}
