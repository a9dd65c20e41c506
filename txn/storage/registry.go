package storage

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// RegistryAction is a change of the registry. Each one also removes the pauses that have expired.
type RegistryAction int

// The operand of AddJournal is a journal, and that of the other actions is the ID of a pause.
const (
	AddJournal RegistryAction = iota
	OpenPause
	RenewPause
	ClosePause
)

// ChangeRegistry applies an action, and returns the new registry.
func (s *Store) ChangeRegistry(ctx context.Context, action RegistryAction, operand uint64) (format.Registry, error) {
	var arg format.Encoder
	arg.Int(int(action))
	arg.Uint(operand)
	r := s.Do(ctx, update(format.RegistryKey, registryFunction, arg))
	if r.Err != nil {
		return format.Registry{}, fmt.Errorf("update the registry of transaction journals: %w", r.Err)
	}
	return format.DecodeRegistry(r.Entry.Value)
}

func updateRegistry(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	var before []byte
	if old != nil {
		before = old.Value
	}
	r, err := format.DecodeRegistry(before)
	if err != nil {
		return nil, nil, kv.Refusal(err.Error())
	}
	d := format.Decode(bytes.Join(args, nil))
	action := RegistryAction(d.Int())
	operand := d.Uint()
	if d.Err() != nil {
		return nil, nil, errArguments
	}

	r.Pauses = slices.DeleteFunc(r.Pauses, func(p format.Pause) bool { return p.Until <= now })
	until := now + format.SnapshotTimeout.Milliseconds()
	at := r.Index(operand)
	switch {
	case action == AddJournal:
		r.Started |= 1 << operand
	case action == OpenPause && at < 0:
		r.Pauses = append(r.Pauses, format.Pause{ID: operand, Until: until})
	case action == RenewPause && at >= 0:
		r.Pauses[at].Until = until
	case action == ClosePause && at >= 0:
		r.Pauses = slices.Delete(r.Pauses, at, at+1)
	}

	after := r.Encode()
	if bytes.Equal(after, before) {
		return old, after, nil
	}
	return &kv.Entry{Value: after, ContentType: claim.Internal}, after, nil
}

// ReadRegistry returns the registry.
func (s *Store) ReadRegistry(ctx context.Context) (format.Registry, error) {
	r := s.Do(ctx, GetOp(format.RegistryKey))
	return RegistryOf(&r)
}

// RegistryOf returns the registry that a read has found.
func RegistryOf(r *kv.Result) (format.Registry, error) {
	if err := ReadError(r); err != nil {
		return format.Registry{}, err
	}
	return format.DecodeRegistry(r.Entry.Value)
}

// headOps returns the reads of the journals' heads.
func headOps(journals []claim.Journal) []kv.Op {
	ops := make([]kv.Op, len(journals))
	for i, j := range journals {
		ops[i] = GetOp(format.HeadKey(j))
	}
	return ops
}

// HeadOf returns the head that a read has found. It is zero if the journal has never had an executor.
func HeadOf(r *kv.Result) (format.Head, error) {
	if err := ReadError(r); err != nil {
		return format.Head{}, err
	}
	return format.DecodeHead(r.Entry.Value)
}

// ReadHead returns a journal's head.
func (s *Store) ReadHead(ctx context.Context, j claim.Journal) (format.Head, error) {
	r := s.Do(ctx, GetOp(format.HeadKey(j)))
	return HeadOf(&r)
}

// Unresigned returns the journals of a set whose last executor has not resigned cleanly. Only they can have claims.
func (s *Store) Unresigned(ctx context.Context, among format.JournalSet) ([]claim.Journal, error) {
	journals := slices.Collect(among.All())
	var unresigned []claim.Journal
	for i, r := range s.DoAll(ctx, headOps(journals)) {
		h, err := HeadOf(&r)
		if err != nil {
			return nil, err
		}
		if h.Unclean {
			unresigned = append(unresigned, journals[i])
		}
	}
	return unresigned, nil
}
