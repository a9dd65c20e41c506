package scriptstore

import (
	"errors"

	"github.com/thunderdb/thunderdb/service/redis/script"
)

// Pending is a Store as a transaction sees it. It shows the transaction's own changes, but holds them back until the
// transaction has committed. It asks for each script only once, so its answers agree. It is not safe for concurrent use.
type Pending struct {
	store *Store
	// sources has the scripts that it knows about, by SHA. A missing one is nil.
	sources map[string][]byte
	offered map[string]bool
	flushed bool
	changes []Change
}

// Change applies one change to the Store.
type Change func() error

// NewPending returns a view of a store without any changes.
func NewPending(store *Store) *Pending {
	return &Pending{store: store, sources: map[string][]byte{}, offered: map[string]bool{}}
}

// TakeChanges returns the changes since its last call, in order.
func (p *Pending) TakeChanges() []Change {
	changes := p.changes
	p.changes = nil
	return changes
}

// LookUp is like [Store.LookUp].
func (p *Pending) LookUp(c Cluster, sha string) ([]byte, error) {
	return p.find(c, sha, p.store.LookUp)
}

// Fetch is like [Store.Fetch].
func (p *Pending) Fetch(c Cluster, sha string) ([]byte, error) { return p.find(c, sha, p.store.Fetch) }

func (p *Pending) find(c Cluster, sha string, read func(Cluster, string) ([]byte, error)) ([]byte, error) {
	source, known := p.sources[sha]
	if !known && !p.flushed {
		var err error
		source, err = read(c, sha)
		if err != nil && !errors.Is(err, ErrNoScript) {
			return nil, err
		}
		if err == nil {
			source = present(source)
		}
		p.sources[sha] = source
	}
	if source == nil {
		return nil, ErrNoScript
	}
	return source, nil
}

// present returns a source that is not nil, even for an empty script.
func present(source []byte) []byte {
	if source == nil {
		return []byte{}
	}
	return source
}

// withoutCode returns what a Store needs of a program. The compiled code takes many times the memory of the source.
func withoutCode(program *script.Program) *script.Program {
	return &script.Program{SHA: program.SHA, Source: program.Source}
}

// Offer is like [Store.Offer].
func (p *Pending) Offer(c Cluster, program *script.Program) {
	p.sources[program.SHA] = present(program.Source)
	if p.offered[program.SHA] {
		return
	}
	p.offered[program.SHA] = true
	kept := withoutCode(program)
	p.changes = append(p.changes, func() error {
		p.store.Offer(c, kept)
		return nil
	})
}

// Save is like [Store.Save].
func (p *Pending) Save(c Cluster, program *script.Program, class Class) error {
	p.sources[program.SHA] = present(program.Source)
	kept := withoutCode(program)
	p.changes = append(p.changes, func() error { return p.store.Save(c, kept, class) })
	return nil
}

// Flush is like [Store.Flush].
func (p *Pending) Flush(c Cluster) error {
	clear(p.sources)
	clear(p.offered)
	p.flushed = true
	p.changes = append(p.changes, func() error { return p.store.Flush(c) })
	return nil
}
