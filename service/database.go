package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Counts returns the size of each database, or nil if the cluster has no counts at the moment. It checks
// no permission.
func (s *Service) Counts(ctx context.Context) ([]node.KeyCount, error) {
	counts, err := s.node.Count(ctx)
	if errors.Is(err, node.ErrCounting) {
		return counts, nil
	}
	return counts, err
}

// Size returns the number of keys in the selected database. Without counts it lists the keys.
func (s *Session) Size() (int64, error) {
	if err := s.Grant.CheckListing(nil); err != nil {
		return 0, err
	}
	size, known, err := s.countedSize()
	if known || err != nil {
		return size, err
	}
	return s.recount(s.clientHasHungUp)
}

// countedSize returns the size of the selected database from the cluster's counts, unless its keys must be listed.
func (s *Session) countedSize() (size int64, known bool, err error) {
	ctx := s.begin(false)
	defer s.end(ctx)
	counts, err := s.Counts(ctx)
	if err != nil || counts == nil {
		return 0, false, err
	}
	count := counts[s.DB]
	maxListed := int64(command.MaxRecount)
	if count.Claimed {
		maxListed = maxClaimedRecount
	}
	return count.Keys, count.Agreed || count.Keys > maxListed, nil
}

// Flush deletes all keys of a database, or of node.AllDatabases, and returns an error reply. Every
// transaction is ordered wholly before or after it.
//
// A small database is deleted in a transaction, which neither forces a full backup nor fails the WATCH of
// a missing key. The node flushes a larger one, or one to which clients keep adding keys.
func (s *Session) Flush(db int) error {
	deletion, err := s.checkFlush(db, keyhash.SlotRange{})
	if err != nil {
		return err
	}
	if err := deletion.Begin(); err != nil {
		return command.Rejection(err)
	}
	err = s.flush(db)
	deletion.End(err)
	return err
}

// CheckFlush returns an error reply unless the client may flush a database, or node.AllDatabases.
func (s *Session) CheckFlush(db int) error {
	_, err := s.checkFlush(db, keyhash.SlotRange{})
	return err
}

// checkFlush describes a flush if the client may make it, and otherwise returns an error reply. Unless slots is zero,
// the flush covers only those of database 0.
func (s *Session) checkFlush(db int, slots keyhash.SlotRange) (*MassDeletion, error) {
	if err := cmp.Or(s.Grant.CheckListing(nil), s.Grant.Check(auth.Write)); err != nil {
		return nil, command.Rejection(err)
	}
	deletion := NewFlush(s, db)
	if !slots.IsZero() {
		first, last := slots.Bounds()
		deletion.Note("slots", fmt.Sprintf("%d-%d", first, last))
	}
	if err := deletion.Check(); err != nil {
		return nil, command.Rejection(err)
	}
	return deletion, nil
}

func (s *Session) flush(db int) error {
	var isFlushed bool
	err := s.write(func(ctx context.Context) (err error) {
		isFlushed, err = s.Transactions.Flush(ctx, db)
		return err
	})
	if err != nil || isFlushed {
		return err
	}
	return s.write(func(ctx context.Context) error { return s.node.Flush(ctx, db) })
}

// write calls a function whose errors are those of a write, and returns an error reply.
func (s *Session) write(f func(context.Context) error) error {
	ctx := s.begin(true)
	defer s.end(ctx)
	err := f(ctx)
	s.Unrepeatable = s.Unrepeatable || command.MayHaveCommitted(err)
	return command.WriteFailure(err)
}
