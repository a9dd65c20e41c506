package service

import (
	"errors"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// A client that has left looks the same as one that has only closed its sending half, so both get an answer. Such
// clients share one listing at a time. Otherwise a client that times out and retries would start ever more of them.

// maxClaimedRecount replaces command.MaxRecount while an estimate may include the claims of a large transaction.
const maxClaimedRecount = 1_000_000

// errInterrupted ends a listing early. It never reaches a client.
var errInterrupted = errors.New("the listing was interrupted")

// recounts is the state of the shared listings. It is safe for concurrent use.
type recounts struct {
	started atomic.Uint64 // It numbers the listings.
	turn    chan struct{} // It has capacity 1, is held during a listing, and guards latest.
	latest  [namespace.Databases]struct {
		number uint64
		size   int64
	}
}

// recount returns the size of the selected database by listing its keys.
func (s *Session) recount(hungUp func() bool) (int64, error) {
	arrival := s.recounts.started.Load()
	size, err := s.countListed(func(listed int64) bool { return listed > command.MaxRecount && hungUp() })
	if !errors.Is(err, errInterrupted) {
		return size, err
	}
	s.reads.dropValues()
	select {
	case s.recounts.turn <- struct{}{}:
		defer func() { <-s.recounts.turn }()
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
	latest := &s.recounts.latest[s.DB]
	if latest.number > arrival { // An earlier listing could have missed the client's writes.
		return latest.size, nil
	}
	number := s.recounts.started.Add(1)
	size, err = s.listUntilCounted()
	if err == nil {
		latest.number = number
		latest.size = size
	}
	return size, err
}

// listUntilCounted lists the keys, and asks for the cluster's counts again whenever the number listed has doubled.
func (s *Session) listUntilCounted() (int64, error) {
	var counted int64
	askAt := int64(command.MaxRecount)
	size, err := s.countListed(func(listed int64) (known bool) {
		if listed > askAt {
			askAt = 2 * listed
			counted, known, _ = s.countedSize() // After an error, the listing continues.
		}
		return known
	})
	if errors.Is(err, errInterrupted) {
		return counted, nil
	}
	return size, err
}

// countListed counts the keys of a listing. It calls interrupt between pages, and returns errInterrupted if that says so.
func (s *Session) countListed(interrupt func(listed int64) bool) (size int64, err error) {
	err = s.EachPage(node.ListRequest{DB: int(s.DB), Limit: PageKeys}, func(page *node.Page) error {
		size += int64(len(page.Entries))
		if !page.Complete && interrupt(size) {
			return errInterrupted
		}
		return nil
	})
	return size, err
}

func (s *Session) clientHasHungUp() bool {
	conn := s.room.Conn
	return conn != nil && socket.Of(conn.Conn).HungUp
}
