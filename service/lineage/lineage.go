// Package lineage proves that a cluster's data descends from what a backup has read:
//
//  1. After the backup has read, it saves a receipt: one internal key on each set of replicas. Stores that return to an
//     earlier state lose it, whereas repairs and rebalances carry it along with the data.
//  2. Anything else that changes keys without new timestamps writes [derived.BackdatedKey]. The version of that key is
//     the epoch. A receipt is valid only in the epoch in which its export began.
//
// docs/design/storage.md has the safety argument.
package lineage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// slots bounds the space that clients can fill with receipts. A collision only causes a full backup.
	slots = 1 << 16
	// patience limits how long stalled stores delay a full backup, which can do without a receipt.
	patience = 3 * time.Second
	// unknownEpoch equals no epoch.
	unknownEpoch = "unknown"
	// ticketFormat has the start of an export in Unix milliseconds, and its epoch.
	ticketFormat = "%d/%.40s"
)

// ErrTicket is returned for a malformed ticket.
var ErrTicket = errors.New("the ticket is not that of an export")

var errNoReceipt = fmt.Errorf("%w: the cluster has no receipt for that export; take a full export", node.ErrSince)

// Node is the request path of a node.
type Node interface {
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
	Ring() *ring.Ring
}

// Receipts saves and checks receipts. It is safe for concurrent use.
type Receipts struct {
	node    Node
	now     func() time.Time
	started time.Time
}

// New returns the receipts of a node that starts now. now is the cluster's clock.
func New(n Node, now func() time.Time) *Receipts {
	return &Receipts{node: n, now: now, started: time.Now()}
}

// record is the value of a receipt's keys.
type record struct {
	ID    uint64 `json:"id,string"`
	Epoch string `json:"epoch"`
	// Others has the numbers of the other keys. Only key 0 lists them.
	Others []int `json:"others,omitempty"`
}

// Serve carries out a request, and returns the export's ticket. It must be called before the export reads anything.
// The error is node.ErrSince if the cluster's history may have changed.
func (r *Receipts) Serve(ctx context.Context, req backupproto.ReceiptRequest) (ticket string, err error) {
	if req.Action != backupproto.Continue {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timelimit.Of(patience))
		defer cancel()
	}
	if req.Action == backupproto.Save {
		return req.Ticket, r.save(ctx, req)
	}
	epoch, err := r.epoch(ctx)
	ticket = fmt.Sprintf(ticketFormat, r.now().UnixMilli(), cmp.Or(epoch, unknownEpoch))
	if req.Action == backupproto.Start {
		return ticket, nil
	}
	if err != nil {
		return "", err
	}
	return ticket, r.check(ctx, record{ID: req.ID, Epoch: epoch})
}

func (r *Receipts) epoch(ctx context.Context) (string, error) {
	reply := r.node.DoAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: derived.BackdatedKey()}}})[0]
	switch {
	case errors.Is(reply.Err, kv.ErrNotFound):
		return "first", nil
	case reply.Err != nil:
		return "", fmt.Errorf("read the time of the last restore: %w", reply.Err)
	}
	return reply.Entry.Version.String(), nil
}

func (r *Receipts) save(ctx context.Context, req backupproto.ReceiptRequest) error {
	saved := record{ID: req.ID}
	var began int64
	_, err := fmt.Sscanf(req.Ticket, "%d/%s", &began, &saved.Epoch)
	if err != nil || req.Ticket != fmt.Sprintf(ticketFormat, began, saved.Epoch) {
		return ErrTicket
	}
	now := r.now()
	if began < now.Add(-time.Since(r.started)).UnixMilli() {
		return fmt.Errorf("%w: this node has restarted during the export, possibly from a snapshot", node.ErrSince)
	}
	placement := r.node.Ring()
	if placement == nil {
		return node.ErrNotReady
	}
	numbers := cover(placement, req.ID)
	value := saved.encode()
	expires := now.Add(node.TombstoneGrace).UnixMilli() // The tombstones are kept no longer.
	var puts []kv.Op
	for _, n := range numbers {
		puts = append(puts, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key(req.ID, n), Value: value, Expires: expires}})
	}
	saved.Others = numbers[1:]
	puts[0].Value = saved.encode()
	for _, reply := range r.node.DoAll(ctx, puts) {
		if reply.Err != nil {
			return fmt.Errorf("save the export's receipt: %w", reply.Err)
		}
	}
	return nil
}

// check returns nil if all keys of a receipt exist.
func (r *Receipts) check(ctx context.Context, want record) error {
	others, err := r.checkKeys(ctx, want, []int{0})
	if err == nil && len(others) > 0 {
		_, err = r.checkKeys(ctx, want, others)
	}
	return err
}

// checkKeys checks some keys of a receipt, and returns the numbers that they list.
func (r *Receipts) checkKeys(ctx context.Context, want record, numbers []int) (others []int, err error) {
	var gets []kv.Op
	for _, n := range numbers {
		gets = append(gets, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key(want.ID, n)}})
	}
	for _, reply := range r.node.DoAll(ctx, gets) {
		var found record
		switch {
		case errors.Is(reply.Err, kv.ErrNotFound):
			return nil, errNoReceipt
		case reply.Err != nil:
			return nil, fmt.Errorf("read the previous export's receipt: %w", reply.Err)
		case json.Unmarshal(reply.Entry.Value, &found) != nil, found.ID != want.ID, found.Epoch != want.Epoch:
			return nil, errNoReceipt
		}
		others = append(others, found.Others...)
	}
	return others, nil
}

func (r record) encode() []byte {
	value, _ := json.Marshal(r) // Numbers and strings cannot fail.
	return value
}

func key(id uint64, n int) []byte {
	return namespace.Internal.Key(fmt.Appendf(nil, "receipt/%x/%d", id%slots, n))
}

// cover returns the number of one key for each set of replicas, starting with 0.
func cover(placement *ring.Ring, id uint64) (numbers []int) {
	sets := make([]string, placement.Partitions())
	uncovered := map[string]bool{}
	for p := range sets {
		sets[p] = fmt.Sprint(slices.Sorted(slices.Values(placement.Replicas(p))))
		uncovered[sets[p]] = true
	}
	for n := 0; len(uncovered) > 0; n++ {
		if set := sets[placement.Partition(key(id, n))]; uncovered[set] {
			delete(uncovered, set)
			numbers = append(numbers, n)
		}
	}
	return numbers
}
