package service

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// This file counts and deletes the keys in a range of hash slots, for Redis Cluster clients. Stores have
// no index by slot, so both may have to list database 0.

// slotCountPatience leaves INFO the time for a listing.
const slotCountPatience = 500 * time.Millisecond

// CountSlots returns the number of keys in a range. If the database has more than command.MaxRecount keys, it
// returns the range's equal share of them. It stops between two pages if ctx has ended.
func (s *Session) CountSlots(ctx context.Context, slots keyhash.SlotRange) (count node.KeyCount, err error) {
	if err := s.Grant.CheckListing(nil); err != nil {
		return count, err
	}
	counts, err := s.Counts(ctx)
	if err != nil {
		return count, err
	}
	if counts != nil && counts[0].Keys > command.MaxRecount {
		return node.KeyCount{Keys: slots.Share(counts[0].Keys), Expiring: slots.Share(counts[0].Expiring)}, nil
	}
	if counts != nil {
		brief, cancel := context.WithTimeout(ctx, timelimit.Of(slotCountPatience))
		defer cancel()
		if exact, err := s.node.CountSlots(brief, slots); err == nil { // The listing reports any lasting failure.
			return exact, nil
		}
	}
	err = s.eachPageOfSlots(slots, func(page *node.Page) error {
		for i := range page.Entries {
			count.Keys++
			if page.Entries[i].Expires != 0 {
				count.Expiring++
			}
		}
		if page.Complete {
			return nil
		}
		return ctx.Err()
	})
	return count, err
}

// FlushSlots deletes the keys in a range, and returns an error reply. Unlike Flush, it is not atomic.
func (s *Session) FlushSlots(slots keyhash.SlotRange) error {
	deletion, err := s.checkFlush(0, slots)
	if err != nil {
		return err
	}
	if err := deletion.Begin(); err != nil {
		return command.Rejection(err)
	}
	var failure error
	deleted := 0
	err = s.eachPageOfSlots(slots, func(page *node.Page) error {
		ops := deletesOf(page)
		failure = command.Failure(ops, s.performAll(ops))
		if failure == nil {
			deleted += len(ops)
		}
		return failure
	})
	deletion.End(err, "keys", deleted)
	if err != nil && failure == nil {
		err = command.Rejection(err)
	}
	if deleted > 0 {
		return command.Partial(err)
	}
	return err
}

func (s *Session) eachPageOfSlots(slots keyhash.SlotRange, visit func(*node.Page) error) error {
	return s.EachPage(node.ListRequest{Limit: PageKeys}, func(page *node.Page) error {
		page.Entries = slices.DeleteFunc(page.Entries, func(e node.Listed) bool { return !slots.HasKey(e.Key) })
		return visit(page)
	})
}
