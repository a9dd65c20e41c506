// Package notify carries Redis's keyspace notifications. A node with subscribers tells all members which
// classes it wants (bus.go). Commands then return their events with their answers, and the client's node
// adds those of plain operations (operations.go) and sends them on (link.go). An expiry is reported by the
// write that replaces the expired entry, which reaper.go makes if no client does. See docs/design/notifications.md.
package notify

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/storescan"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	tickEvery     = 50 * time.Millisecond
	announceEvery = time.Second
	// lease is how long a member's interest outlives its last announcement.
	lease = 10 * time.Second
	// settingLease is how long all members count as interested after a CONFIG SET, until those with
	// subscribers have announced it.
	settingLease = 3 * time.Second
)

// Node is what a Bus needs of its node; see node.NotificationSubstrate.
type Node interface {
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
	PublishTo(ctx context.Context, member string, messages []kv.Op) error
	Peek(ctx context.Context, key []byte) (kv.Entry, error)
	ScanStore(ctx context.Context, partition int, visit func(*kv.Entry) bool) error
	PinTombstones() (since int64, release func())
	Members() (names []string, tolerated int)
	Coordinates(key []byte) bool
	Partitions() int
	Name() string
	Now() int64
	Passed() int64
}

// Listener takes what a node receives. Its methods must not block.
type Listener interface {
	// Notify must not retain the event's key.
	Notify(Event)
	// Configured gets the flags of [Bus.Configure].
	Configured(Flags)
}

// interest is the classes that somebody wants, until a time.
type interest struct {
	classes Flags
	until   time.Time
}

// Bus is one node's part in notifications. It is safe for concurrent use.
type Bus struct {
	// Summaries, unless it is nil, are those of the node's store. It must be set before Run.
	Summaries derived.Summaries

	node      Node
	logger    hclog.Logger
	wanted    atomic.Uint32
	presumed  atomic.Uint32 // see startup.go
	startup   Startup
	since     atomic.Int64               // from when expiries are wanted, in Unix milliseconds; 0 while they are not
	wake      chan struct{}              // capacity 1
	timers    *storescan.Schedule[int64] // The value of a timer is the fields of its expiry.
	evictions evictions
	sending   sync.WaitGroup

	mu       sync.Mutex // guards what follows, and all links
	links    map[string]*link
	own      Flags    // see Listen
	listener Listener // likewise
	everyone interest // see Configure
	stopped  bool
}

// NewBus returns a bus, which must be attached before use.
func NewBus(logger hclog.Logger) *Bus {
	return &Bus{
		logger: logger,
		wake:   make(chan struct{}, 1),
		timers: storescan.NewSchedule[int64](maxTimerBytes, 0),
		links:  map[string]*link{},
	}
}

// Attach gives the bus its node.
func (b *Bus) Attach(n Node) { b.node = n }

// Wanted returns the classes that any member wants. They are none for a nil Bus.
func (b *Bus) Wanted() Flags {
	if b == nil {
		return 0
	}
	return Flags(b.presumed.Load() | b.wanted.Load())
}

// Listen sets the classes that this node wants, and waits until the members that respond know them.
func (b *Bus) Listen(classes Flags, to Listener) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.listener = to
	if classes != b.own {
		b.own = classes
		b.broadcast(listenType, classes)
	}
}

// Configure passes new flags to the listeners of all members that respond.
func (b *Bus) Configure(flags Flags) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.broadcast(settingType, flags)
}

// broadcast releases mu while it waits.
func (b *Bus) broadcast(contentType string, flags Flags) {
	sleep.Wake(b.wake)
	b.updateLinks()
	var sent []delivery
	for _, l := range b.links {
		sent = append(sent, b.post(l, b.flagsMessage(contentType, flags)))
	}
	b.await(sent, announcePatience)
}

func (b *Bus) flagsMessage(contentType string, flags Flags) kv.Op {
	return message(contentType, b.node.Name(), binary.AppendUvarint(nil, uint64(flags)))
}

// Receive implements node.NotificationLayer.
func (b *Bus) Receive(m *kv.Op) {
	if HasEvents(m) {
		b.deliver(m.Value)
		return
	}
	flags, _ := binary.Uvarint(m.Value)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.updateLinks()
	switch m.ContentType {
	case listenType:
		b.linkTo(string(m.Key)).interest = interest{Flags(flags), time.Now().Add(lease)}
	case settingType:
		b.everyone = interest{Flags(flags).Classes(), time.Now().Add(settingLease)}
		if b.listener != nil {
			b.listener.Configured(Flags(flags))
		}
	}
	b.updateWanted()
	sleep.Wake(b.wake)
}

func (b *Bus) deliver(events []byte) {
	b.mu.Lock()
	to := b.listener
	b.mu.Unlock()
	for e := range Decode(events) {
		// An old expiry is reported whenever its key is written again.
		if to != nil && (e.Class != Expired || b.Reports(e.Expires)) && (e.evicted == 0 || b.evictions.complete(&e)) {
			to.Notify(e)
		}
	}
}

// Reports implements node.NotificationLayer. It returns whether expiries were already wanted at that time.
func (b *Bus) Reports(expires int64) bool {
	since := b.since.Load()
	return since != 0 && expires >= since
}

func (b *Bus) linkTo(member string) *link {
	if b.links[member] == nil {
		b.links[member] = &link{member: member}
	}
	return b.links[member]
}

// updateLinks follows the ring.
func (b *Bus) updateLinks() {
	members, tolerated := b.node.Members()
	b.evictions.setMajority(tolerated + 1)
	for _, name := range members {
		b.linkTo(name)
	}
	maps.DeleteFunc(b.links, func(name string, l *link) bool {
		_, member := slices.BinarySearch(members, name)
		return !member && l.classes == 0 && !l.sending
	})
}

// updateWanted ends the leases that have lapsed.
func (b *Bus) updateWanted() {
	var wanted Flags
	now := time.Now()
	add := func(i *interest) {
		if now.After(i.until) {
			i.classes = 0
		}
		wanted |= i.classes
	}
	add(&b.everyone)
	for _, l := range b.links {
		add(&l.interest)
	}
	switch reaps := wanted&(Expired|Hash) != 0; { // a hash expires with its last field
	case reaps && b.since.Load() == 0:
		b.since.Store(b.node.Now())
		b.timers.Reset(b.node.Partitions())
	case !reaps && b.since.Swap(0) != 0:
		b.timers.Reset(0)
	}
	b.wanted.Store(uint32(wanted))
}

// tick renews this node's announcements, and reports whether there is anything to do on the next one.
func (b *Bus) tick() (active bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.updateLinks()
	b.updateWanted()
	for _, l := range b.links {
		if b.own != 0 && time.Since(l.announced) >= announceEvery {
			l.announced = time.Now()
			b.post(l, b.flagsMessage(listenType, b.own))
		}
	}
	return b.own != 0 || b.wanted.Load() != 0
}

// Run keeps the leases and reaps expired keys until ctx is done. It then sends what is queued.
func (b *Bus) Run(ctx context.Context) error {
	var helpers sync.WaitGroup
	wakeReaper := make(chan struct{}, 1)
	helpers.Go(func() { (&reaper{Bus: b}).run(ctx, wakeReaper) })
	if b.presumed.Load() != 0 {
		helpers.Go(func() { b.endPresumption(ctx) })
	}
	for ctx.Err() == nil {
		active := b.tick()
		sleep.Wake(wakeReaper)
		if active {
			sleep.For(ctx, tickEvery)
			continue
		}
		select {
		case <-b.wake:
		case <-ctx.Done():
		}
	}
	helpers.Wait()
	b.mu.Lock()
	b.stopped = true
	b.mu.Unlock()
	b.sending.Wait()
	return nil
}
