package format

import (
	"fmt"
	"iter"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

const registryFormat = 1

// RegistryKey is the stored key of the registry.
var RegistryKey = namespace.Internal.Key([]byte(claim.HeadName + "s"))

// JournalSet has one bit for each journal.
type JournalSet uint64

// With returns the set with a journal added.
func (s JournalSet) With(j claim.Journal) JournalSet { return s | 1<<j }

// Without returns the set with a journal removed.
func (s JournalSet) Without(j claim.Journal) JournalSet { return s &^ (1 << j) }

// All yields the journals in ascending order.
func (s JournalSet) All() iter.Seq[claim.Journal] {
	return func(yield func(claim.Journal) bool) {
		for j := range claim.Journal(claim.Journals) {
			if s&(1<<j) != 0 && !yield(j) {
				return
			}
		}
	}
}

// Registry is the state that all journals share.
type Registry struct {
	// Started has the journals other than 0 that have ever had an executor.
	Started JournalSet
	// Pauses are open, unless they have expired.
	Pauses []Pause
}

// Pause keeps the journals other than 0 from committing until a time in Unix milliseconds.
type Pause struct {
	ID    uint64
	Until int64
}

// Index returns the index of a pause, or -1.
func (r *Registry) Index(id uint64) int {
	return slices.IndexFunc(r.Pauses, func(p Pause) bool { return p.ID == id })
}

// Encode returns the stored form.
func (r *Registry) Encode() []byte {
	e := Encoder{registryFormat}
	e.Uint(uint64(r.Started))
	for _, p := range r.Pauses {
		e.Uint(p.ID)
		e.Uint(uint64(p.Until))
	}
	return e
}

// DecodeRegistry is the inverse of [Registry.Encode]. It returns the zero Registry for no data.
func DecodeRegistry(data []byte) (Registry, error) {
	if len(data) == 0 {
		return Registry{}, nil
	}
	d := Decode(data)
	if err := feature.CheckFormat(d.Int(), registryFormat); err != nil {
		return Registry{}, fmt.Errorf("read the registry of transaction journals: %w", err)
	}
	r := Registry{Started: JournalSet(d.Uint())}
	for d.More() {
		r.Pauses = append(r.Pauses, Pause{ID: d.Uint(), Until: int64(d.Uint())})
	}
	return r, d.Err()
}
