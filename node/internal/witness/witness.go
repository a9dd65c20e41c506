// Package witness detects that a node runs on an old copy of its store. test/model/witnessmodel checks its rules:
//
//  1. A node regularly saves a new position: the random ID of its process, and a count. It keeps the last position of
//     its earlier processes too. A count or a clock bound alone would not do, because a copy can catch up with it.
//  2. It announces a position only once that is durable.
//  3. Peers save the last position of each member, and quote it to that member before the two exchange anything else.
//     A node that does not find the quoted position in its history was rolled back, and stops answering.
//  4. A peer replaces a position with one of another process only after that process has checked it.
//  5. A node trims its history only after it has checked the positions that all members remember.
//  6. Accepting a loss starts a new era. Positions of earlier eras prove nothing.
//
// A member that was removed before it could quote a position is no longer a witness. It may have missed a restore of the
// cluster, and would stop all members when it returns, although its own store is about to be emptied.
//
// Package recovery decides how a node continues after a rollback.
package witness

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
)

// ErrRolledBack is the error of all exchanges with peers once a rollback was found.
var ErrRolledBack = errors.New("the store is an old copy")

// Ring is what a witness needs to know of the cluster. It must be safe for concurrent use.
type Ring interface {
	// Serving reports whether the node acts as a member. A copy that is started beside its original never does.
	Serving() bool
	// Others returns the storage IDs of the other members.
	Others() []uint64
	// Replicated reports whether other members may have the node's keys. If not, a rollback is only reported.
	Replicated() bool
}

// Config configures a witness.
type Config struct {
	Storage uint64
	// Meta is nil if the store ends with its process. The node then only remembers its peers while it runs.
	Meta kv.Metadata
	// SyncDelay is how long a save may take to become durable after it has returned.
	SyncDelay time.Duration
	Ring      Ring
	Logger    hclog.Logger
}

// Witness keeps the history of a node's store and the positions of its peers. It is safe for concurrent use after
// Load. Note, Receive, Err and Report may be called on nil, which detects nothing.
type Witness struct {
	cfg   Config
	run   uint64
	found chan struct{} // It is closed when a rollback has stopped the node.

	mu        sync.Mutex // guards what follows
	record    record
	others    []uint64            // These were the other members at the last look.
	skips     int                 // This many calls of Advance pass before the next save.
	syncing   []savedPosition     // These may not be durable yet.
	announced position            // It is durable.
	checked   map[uint64]position // It has the last position that each peer has quoted.
	firsthand map[uint64]bool     // This process has learned the positions of these peers.
	vouched   bool                // See Vouched.
}

// New returns a witness. Call Load before anything else.
func New(cfg Config) *Witness {
	return &Witness{
		cfg: cfg, run: rand.Uint64(), found: make(chan struct{}),
		record:  record{Peers: map[uint64]position{}},
		checked: map[uint64]position{}, firsthand: map[uint64]bool{},
	}
}

// Note returns the text to send to the peer with a storage ID, or "". The ID is 0 if it is unknown.
func (w *Witness) Note(to uint64) string {
	if w == nil || to == 0 {
		return ""
	}
	announces := w.cfg.Ring.Serving()
	w.mu.Lock()
	defer w.mu.Unlock()
	n := note{checked: w.checked[to], yours: w.record.Peers[to], firsthand: w.firsthand[to]}
	if announces && w.Err() == nil {
		n.own = w.announced
	}
	return n.String()
}

// Receive takes in the note of an authenticated peer, and returns Err. It ignores text that is no note.
func (w *Witness) Receive(name string, from uint64, text string) error {
	n, valid := parseNote(text)
	if w == nil || !valid {
		return w.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains(w.record.Removed, from) {
		return w.Err()
	}
	if n.supersedes(w.record.Peers[from]) {
		w.record.Peers[from] = n.own
		w.firsthand[from] = true
	}
	if w.record.History.contains(n.yours) {
		w.checked[from] = n.yours
		if n.firsthand && n.yours.run != w.run {
			w.vouched = true
		}
	} else {
		w.noteRollback(name, n)
	}
	return w.Err()
}

// Vouched reports whether a peer has kept running since it saw an earlier process of this node, and has found no
// rollback. The cluster was then not restored as a whole.
func (w *Witness) Vouched() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.vouched
}

// Found is closed when a rollback has stopped the node.
func (w *Witness) Found() <-chan struct{} { return w.found }

// Err returns ErrRolledBack once Found is closed. It takes no lock.
func (w *Witness) Err() error {
	if w == nil {
		return nil
	}
	select {
	case <-w.found:
		return ErrRolledBack
	default:
		return nil
	}
}
