package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sizegate"
	"github.com/thunderdb/thunderdb/kv"
)

// engine is one opening of the database, from then until the disk fails or the
// store is closed.
type engine struct {
	*config
	db       *pebble.DB
	disk     *guard
	room     *room
	readOnly bool // it was opened while the disk had no room
	ledger   ledger
	garbage  garbage
	users    users

	closing  sync.Once
	closeErr error

	stopping   context.Context // done when the goroutines in background must return
	stop       context.CancelFunc
	background sync.WaitGroup

	seed    maphash.Seed
	stripes []stripe
	views   atomic.Uint64 // the number of the latest [view]
	memory  *cacheMemory
	cached  entryCache
	// Pebble holds a large value in a block while it is read, and in a batch while it is written. These
	// gates bound both. Only largeReads records sizes. A writer enters largeWrites before it locks its keys.
	largeReads, largeWrites *sizegate.Gate

	metaMu sync.RWMutex // held while metadata is being saved
	sweep  sweeper
	groups groups
}

// openEngine opens the database, which may be new. Its error is a fault where
// the disk failed, and otherwise one of kv's.
func openEngine(cfg *config, room *room, readOnly bool) (e *engine, err error) {
	if readOnly {
		// What it shows was not written into synced tables, as it is otherwise.
		if err := syncLogs(cfg); err != nil {
			return nil, err
		}
	}
	cfg.notifyReopened()
	e = &engine{
		config: cfg, room: room, readOnly: readOnly,
		disk: newGuard(cfg.databaseFS(), room.noteShort, cfg.pace.shortPause), seed: maphash.MakeSeed(), users: newUsers(),
		groups: newGroups(), largeReads: sizegate.New(cfg.largeBytes()), largeWrites: sizegate.New(cfg.largeBytes()),
	}
	e.disk.spare = room.spares
	e.memory = newCacheMemory(cfg.cache)
	defer e.memory.blocks.Unref() // the database holds a reference while it is open
	if err := e.openDB(); err != nil {
		return nil, err
	}
	if err = e.load(); err == nil {
		e.guessGarbage()
	}
	if f := e.disk.fault(); f != nil {
		err = f
	}
	if err != nil {
		_ = e.db.Close() // it was not used, and the error says why
		return nil, err
	}
	room.ledger.Store(&e.ledger)
	e.stripes = newStripes(cfg.stripes)
	e.startCache()
	e.startReclaimer()
	return e, nil
}

// startCache creates the entry cache, and starts the goroutines that maintain it until close.
func (e *engine) startCache() {
	e.cached = e.memory.newEntryCache(e.headHashMask)
	e.limitHeads()
	e.stopping, e.stop = context.WithCancel(context.Background())
	e.background.Go(e.keepHeadsLimited)
	if e.worthPreloading() {
		e.background.Go(e.preload)
	}
}

// openDB opens the database itself. Pebble panics on some of what it cannot
// have written.
func (e *engine) openDB() (err error) {
	defer func() {
		if r := recover(); r != nil {
			e.log.Error("opening the database panicked", "panic", r, "stack", string(debug.Stack()))
			err = e.corrupt(fmt.Errorf("%v", r))
		}
		if f := e.disk.fault(); f != nil && err != nil {
			err = f
		}
	}()
	path := e.path(databaseName)
	opts := e.pebble(e.disk, e.memory, e.room.total(), e.readOnly)
	opts.FS = trimmingFS{FS: opts.FS, trimming: &e.garbage.trimming}
	e.db, err = pebble.Open(path, opts)
	if err != nil {
		return e.mapOpen(err)
	}
	return nil
}

// load reads what is kept in memory.
func (e *engine) load() error {
	data, closer, err := e.db.Get(countsKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return e.mapError("read counts", err)
	}
	defer closer.Close()
	e.ledger.sum, err = parseCounts(data)
	return err
}

// close waits until nobody uses the engine, and closes it. It may be called
// several times.
func (e *engine) close() error {
	e.closing.Do(func() {
		e.stop()
		e.users.retire()
		e.background.Wait()
		e.closeErr = e.db.Close()
		if f := e.disk.fault(); f != nil {
			e.closeErr = f
		}
	})
	return e.closeErr
}

// trusted returns an error where the disk has failed, and what was got from the
// engine must not be passed on.
func (e *engine) trusted() error {
	if f := e.disk.fault(); f != nil {
		return unavailable(f)
	}
	return nil
}

// unavailable returns what calls return after a fault. It hides what the fault
// wraps, but that the disk is full.
func unavailable(err error) error {
	if noRoom(err) {
		return hiding(kv.ErrFull, err)
	}
	return hiding(kv.ErrUnavailable, err)
}

// hiding returns an error that is one of kv's and says why, but is not what
// caused it: a file that is not found is no key that is not found.
func hiding(err, cause error) error { return fmt.Errorf("%w: %s", err, cause.Error()) }

// mapError turns an error of Pebble's into one of kv's.
func (e *engine) mapError(op string, err error) error {
	if ferr := e.trusted(); ferr != nil {
		return ferr
	}
	if pebble.IsCorruptionError(err) || errors.Is(err, kv.ErrCorrupt) {
		return e.corrupt(fmt.Errorf("%s: %w", op, err))
	}
	return hiding(kv.ErrUnavailable, fmt.Errorf("%s: %w", op, err))
}

// whatToDo is what helps where a store is damaged. A copy in place of a replica
// would break what that has promised to the others.
const whatToDo = "keep the damaged files, which may hold the only copy of some keys; " +
	"in a cluster whose other members are healthy, restart it with an empty directory to rebuild it from the other replicas; restore a copy only on a single node"

// plain returns the text of an error of Pebble's without the details for its own
// log, which have lines of their own.
func plain(err error) string {
	return strings.ReplaceAll(err.Error(), "\n<corruption detail carrier>", "")
}

// corrupt returns ErrCorrupt with what is damaged and what to do.
func (c *config) corrupt(cause error) error {
	return fmt.Errorf("%w: %s: stop the node, keep %s aside, and %s", kv.ErrCorrupt, plain(cause), c.dir, whatToDo)
}

// users counts who uses an engine.
type users struct {
	n    atomic.Int64 // with retired added at the end
	idle chan struct{}
	once *sync.Once
}

const retired = 1 << 40

func newUsers() users { return users{idle: make(chan struct{}), once: new(sync.Once)} }

// enter reports whether the engine may be used, until leave.
func (u *users) enter() bool {
	if u.n.Add(1) >= retired {
		u.leave()
		return false
	}
	return true
}

func (u *users) leave() {
	if u.n.Add(-1) == retired {
		u.once.Do(func() { close(u.idle) })
	}
}

// several reports whether the engine has more users than one.
func (u *users) several() bool { return u.n.Load() > 1 }

// retire lets nobody in any more, and waits for those who are.
func (u *users) retire() {
	if u.n.Add(retired) == retired {
		u.once.Do(func() { close(u.idle) })
	}
	<-u.idle
}
