package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/export"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/keyspace"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/rewind"
	"github.com/thunderdb/thunderdb/txn/storage"
	"github.com/thunderdb/thunderdb/txn/sweep"
)

// Layer is one node's part in transactions. It is safe for concurrent use.
type Layer struct {
	cfg  Config
	node attachedNode
	// systemPrograms are the layer's own programs, which have no allowance.
	systemPrograms map[string]Program
	endpoints      endpoints
	stats          counters
	logged         logthrottle.Throttle
	unreadable     unreadableKeys

	store    *storage.Store
	members  *storage.Sender
	limits   *origin.Limits
	homes    *storage.Homes
	client   *origin.Client
	journals *keyspace.Journals
	diverter *origin.Diverter
	inboxes  *export.Inboxes
	pages    *rewind.Reader
}

// New returns a layer. Its node needs Functions, and must be attached before Run.
func New(cfg Config) *Layer {
	cfg.setDefaults()
	l := &Layer{cfg: cfg, systemPrograms: systemPrograms()}
	l.node.Substrate = NoNode{}
	l.endpoints.l = l
	l.store = &storage.Store{Node: &l.node, Memory: cfg.Memory, MaxValue: cfg.MaxValue, OnStep: cfg.Step}
	if derived.SummariesOf(cfg.Local) != nil { // Only such a store can be far larger than memory.
		l.store.Pace = storage.NewPace()
	}
	l.store.Outages = storage.NewOutageDetector(&l.node)
	l.members = &storage.Sender{Node: &l.node, Receive: l.Receive}
	l.limits = &origin.Limits{Memory: cfg.Memory, Members: l.members}
	l.homes = &storage.Homes{
		Node:    &l.node,
		Several: !cfg.Lossy, // a lossy store could evict the registry
		AwayFor: cfg.Retain / 4,
	}
	l.client = &origin.Client{
		Node:   &l.node,
		Memory: cfg.Memory,
		Homes:  l.homes,
		Limits: l.limits,
		Delays: l.node.Delays,
		At:     func(j claim.Journal) *origin.Origin { return l.endpoints.of(j).origin },
	}
	l.client.Outages = l.store.Outages
	l.journals = &keyspace.Journals{Store: l.store, Client: l.client}
	l.inboxes = &export.Inboxes{Storage: export.Storage{Dirs: cfg.SpillDirs, Limit: 2 * cfg.Cache}, Memory: cfg.Memory}
	l.pages = &rewind.Reader{Node: &l.node, Receive: l.Receive}
	l.diverter = origin.NewDiverter(origin.DiverterConfig{
		Node:    &l.node,
		Store:   l.store,
		Client:  l.client,
		Shrinks: cfg.Shrinks,
		Adds:    cfg.Adds,
		Inline:  cfg.Inline,
		Lossy:   cfg.Lossy,
	})
	return l
}

// Unavailable returns a layer without a node, which fails every request with err.
func Unavailable(err error) *Layer {
	l := New(Config{})
	l.Attach(NoNode{reason: err})
	return l
}

// Functions returns the functions for node.Config: those of the layer, and Config.Functions, which
// now leave large collections to the executor.
func (l *Layer) Functions() map[string]kv.Func {
	all := storage.Functions()
	for name, f := range l.cfg.Functions {
		all[name] = l.diverter.InlineOnly(f, l.cfg.Bounded[name])
	}
	return all
}

// Attach gives the layer its node.
func (l *Layer) Attach(n Substrate) { l.node.Substrate = n }

// Run serves requests until ctx ends. This node's executors then write everything back.
func (l *Layer) Run(ctx context.Context) error {
	l.endpoints.start(ctx)
	l.standBy(ctx)
	l.endpoints.wait()
	return nil
}

// Memory returns the node's pool.
func (l *Layer) Memory() *work.Pool { return l.cfg.Memory }

// Enabled returns nil if the node runs transactions, and otherwise node.ErrNotReady.
func (l *Layer) Enabled() error { return l.node.Enabled() }

func (l *Layer) running() bool { return l.Enabled() == nil }

// Do runs a transaction at most once, and returns its program's answer. ctx does not limit the time
// for which it is blocked. Errors are those of a write: the outcome is unknown after
// peer.ErrUnavailable without peer.ErrNotSent, and nothing was changed after any other.
func (l *Layer) Do(ctx context.Context, req Request) ([]byte, error) {
	answer, err := l.DoInParts(ctx, req)
	return answer.Join(), err
}

// DoInParts is [Layer.Do] without the copy that joins the parts of a large answer.
func (l *Layer) DoInParts(ctx context.Context, req Request) (Answer, error) {
	if !slices.Contains(l.cfg.Exclusive, req.Program) {
		return l.client.DoInParts(ctx, req)
	}
	if err := l.Enabled(); err != nil {
		return Answer{}, err
	}
	return l.journals.DoExclusively(ctx, req)
}

// Interrupt calls [work.Pool.Interrupt] at the executors' nodes, and reports whether any has interrupted a program.
func (l *Layer) Interrupt(ctx context.Context) bool {
	if !l.running() {
		return false
	}
	answers := l.members.AskAll(ctx, []byte{format.InterruptMessage})
	return slices.ContainsFunc(answers, (*Decoder).Bool)
}

// Receive implements [node.TransactionLayer]. Package format describes the messages.
func (l *Layer) Receive(ctx context.Context, message []byte) ([]byte, error) {
	var j claim.Journal
	if len(message) > 1 && message[0] == format.JournalMessage {
		j = claim.Journal(message[1])
		message = message[2:]
	}
	if len(message) == 0 || j >= claim.Journals {
		return nil, format.ErrMalformed
	}
	at := l.endpoints.of(j)
	body := message[1:]
	var answer Encoder
	switch message[0] {
	case format.FrameMessage, format.RelayedMessage:
		reply, err := at.serve(ctx, bytes.Clone(message), false)
		if err != nil {
			return nil, err
		}
		answer.Reply(reply)
	case format.ResultsMessage:
		d := Decode(bytes.Clone(body))
		sessionID := d.Uint()
		reply, err := d.Reply()
		if err != nil {
			return nil, err
		}
		answer.Presence(at.origin.Deliver(sessionID, reply))
	case format.WaitersMessage:
		at.origin.NoteTakeover(string(body))
		answer.Uint(at.origin.ResendWaiters())
	case format.RewindMessage:
		if e := at.current.Load(); e != nil {
			return e.listings.Answer(body)
		}
	case format.RoomMessage:
		free, total := l.node.Room()
		answer.Int(int(free))
		answer.Int(int(total))
	case format.CapacityMessage:
		answer.Int(l.cfg.Memory.Capacity())
	case format.OrphansMessage:
		answer = sweep.FindOrphans(ctx, &l.node, Decode(body))
	case format.ClaimsMessage:
		answer = sweep.FindClaims(ctx, &l.node, l.cfg.Local, Decode(body))
	case format.ColdnessMessage:
		answer = sweep.RankTrees(ctx, &l.node, Decode(body))
	case format.SavedMessage:
		answer.Bool(l.inboxes.Receive(Decode(body)))
	case format.SnapshotsMessage:
		answer = l.inboxes.Attach(Decode(body), l.node.Name())
	case format.InterruptMessage:
		answer.Bool(l.endpoints.executors.Load() > 0 && l.cfg.Memory.Interrupt())
	default:
		return nil, format.ErrMalformed
	}
	return answer, nil
}
