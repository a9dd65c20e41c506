// Package damage is the contract between a node and a store whose files can be damaged.
//
// A store that cannot read part of a partition closes the whole partition ([Gate]), so that its node casts no vote
// based on what is left. It sets the affected files aside and empties the partition. The node then copies the
// partition from the other replicas, and reopens it ([Control.Repaired]).
//
// Damage that may have taken recent writes or the node's own state cannot be limited to partitions. The store
// then refuses to open ([LossError]), or sets all its files aside and starts empty. Its node must not vote under
// its former identity again ([LossControl]).
package damage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// ErrPartition is returned for a key or a partition that is damaged on one replica. It says nothing about the
// key, or about other partitions.
var ErrPartition = errors.New("damaged partition")

// unreadable is an ErrPartition with its own text.
type unreadable struct{ text string }

func (e *unreadable) Error() string { return e.text }

func (e *unreadable) Unwrap() []error { return []error{ErrPartition, kv.ErrCorrupt, kv.ErrUnavailable} }

// Errorf returns an error that is ErrPartition, kv.ErrCorrupt and kv.ErrUnavailable, and wraps nothing else.
func Errorf(format string, args ...any) error { return &unreadable{fmt.Sprintf(format, args...)} }

// Incident is one damaged file.
type Incident struct {
	File  string    `json:"file"`
	Cause string    `json:"cause"`
	Found time.Time `json:"found"`
	// Partitions is how many partitions the damage has closed. Whole is set instead if all files were set aside.
	Partitions int  `json:"partitions,omitempty"`
	Whole      bool `json:"whole,omitempty"`
	// Repaired is zero while the incident is open.
	Repaired time.Time `json:"repaired,omitzero"`
	// Kept is the directory of the files that were set aside, or "" if they have been deleted.
	Kept string `json:"kept,omitempty"`
}

// Report is what a store knows about its damage at one moment.
type Report struct {
	// Incidents lists the open incidents and the most recent others, oldest first.
	Incidents []Incident
	// Found counts all incidents in the life of the store.
	Found int64
	// Hindrance is why closed partitions cannot be emptied for their repair, or "".
	Hindrance string
	// Missing is a directory or file of the open store that was deleted, moved or replaced, or "". The store rejects
	// all writes until it is back.
	Missing string
	// Scrubbed is when the store last finished verifying all its tables, or zero.
	Scrubbed time.Time
}

// Control is a store's side of the repair of partitions. Its methods are safe for concurrent use.
type Control interface {
	// Gate tells which partitions are closed. It always returns the same gate.
	Gate() *Gate
	// Report does not wait for the disk.
	Report() Report
	// Salvage passes to apply, in batches, the entries of closed partitions that can still be read from the files
	// that were set aside. Some may be outdated, or deleted since. Those files are never deleted afterwards.
	Salvage(ctx context.Context, partitions []int, apply func([]kv.Entry) error) error
	// Repaired reopens partitions durably, except for those that were damaged again after the epoch; see
	// [Gate.Emptied]. It deletes the files that were set aside once none of their partitions is closed.
	Repaired(partitions []int, epoch uint64) error
}

// LossControl is a store's side of a quarantine. Its methods are safe for concurrent use.
type LossControl interface {
	// SetReplicated records whether other nodes hold replicas of the store's keys; see [LossError].
	SetReplicated(replicated bool) error
	// Lost returns a channel that is closed if the open store finds such damage. It must then be closed.
	Lost() <-chan struct{}
	// NeedsQuarantine reports whether the store was emptied but still has the metadata of its former identity,
	// which may be outdated or incomplete. Quarantined ends that state, once the identity is replaced.
	NeedsQuarantine() bool
	Quarantined() error
	// HasSetAside reports whether the store's former files wait for ReleaseSetAside.
	HasSetAside() bool
	// SalvageSetAside is [Control.Salvage] for all partitions of those files.
	SalvageSetAside(ctx context.Context, apply func([]kv.Entry) error) error
	// ReleaseSetAside ends the incident. It deletes the files if redundant is set and they were not salvaged.
	ReleaseSetAside(redundant bool) error
	// BeginRebuild ends the incident because a cluster has admitted the node. The store retains the files, also
	// across restarts, until EndRebuild or until the rebuild needs their space. Rebuilding reports whether it does.
	BeginRebuild(cluster string) error
	Rebuilding() bool
	// RetainEntries is like BeginRebuild for an undamaged store that is about to be emptied. It retains its tables.
	RetainEntries(ctx context.Context, cluster string) error
	// EndRebuild deletes the retained files. If the cluster's ID has changed, members were removed by force, and
	// the files may have the last copy of some keys. They are then left to the operator.
	EndRebuild(cluster string) error
}

// ControlSource is a store that may detect damage. A wrapper of a store must forward its method.
type ControlSource interface {
	// DamageControl returns nil if the store detects none.
	DamageControl() Control
}

// Of returns the control of a store, or nil if it detects no damage.
func Of(store kv.Store) Control {
	if s, ok := store.(ControlSource); ok {
		return s.DamageControl()
	}
	return nil
}

// LossOf returns the loss control of a store, or nil if it has none.
func LossOf(store kv.Store) LossControl {
	control, _ := Of(store).(LossControl)
	return control
}

// Replication is what a store has recorded about the replicas of its keys.
type Replication string

// The states of replication.
const (
	UnknownReplication Replication = ""
	Replicated         Replication = "replicated"
	OnlyCopy           Replication = "only copy"
)

// LossError is the error of opening a store that may have lost recent writes or its node's state. It is
// kv.ErrCorrupt. No file was deleted.
type LossError struct {
	File        string
	Cause       string
	Replication Replication
}

func (e *LossError) Error() string {
	return fmt.Sprintf("%v: %s is damaged: %s", kv.ErrCorrupt, e.File, e.Cause)
}

// Unwrap returns kv.ErrCorrupt.
func (e *LossError) Unwrap() error { return kv.ErrCorrupt }
