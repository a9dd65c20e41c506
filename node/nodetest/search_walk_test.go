package nodetest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	walksWorkload = "walks"
	walkPrefix    = "walk/"
	// walkedKeys puts several keys into each partition, so that many pages end within one.
	walkedKeys = 48
)

// walkLoad lists keys in small pages through changing nodes, while other clients overwrite them. Each key must appear
// exactly once, with the value of its version, and no older than its last acknowledged write.
type walkLoad struct {
	*search
	clients *clients

	mu           sync.Mutex               // It guards the fields below.
	values       map[walkedVersion]string // Each was written or listed.
	acknowledged map[string]kv.Version    // by key
}

type walkedVersion struct {
	key     string
	version kv.Version
}

func (s *search) startWalks() workload {
	l := &walkLoad{search: s, clients: s.newClients(nil, s.plan.pace/2), values: map[walkedVersion]string{}, acknowledged: map[string]kv.Version{}}
	for i := range walkedKeys {
		must(s.t, l.write(s.operator.dice, s.Live()[0], fmt.Sprint(walkPrefix, i)))
	}
	for id := range 2 {
		l.clients.repeat(id, func(dice *rand.Rand, through string) {
			key := fmt.Sprint(walkPrefix, dice.IntN(walkedKeys))
			_ = l.write(dice, through, key) // Faults make some fail.
		})
		l.clients.repeat(2+id, func(dice *rand.Rand, through string) {
			_ = l.walk(dice, through) // Faults make some fail.
		})
	}
	return workload{clients: l.clients, verifyRemains: func() {}, verify: func() { must(s.t, l.walk(s.operator.dice, s.Live()[0])) }}
}

// write gives a key a value that no other write has.
func (l *walkLoad) write(dice *rand.Rand, through, key string) error {
	value := fmt.Sprint(key, "=", dice.Uint64(), strings.Repeat(".", dice.IntN(100)))
	op := setTo(key, value)
	reply := l.Do(l.t.Context(), through, &op)
	if reply.Err != nil {
		return reply.Err
	}
	l.noteValue(key, reply.Entry.Version, value)
	l.mu.Lock()
	defer l.mu.Unlock()
	if reply.Entry.Version.Compare(l.acknowledged[key]) > 0 {
		l.acknowledged[key] = reply.Entry.Version
	}
	return nil
}

// noteValue fails the test if a version has been seen with another value.
func (l *walkLoad) noteValue(key string, version kv.Version, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := walkedVersion{key, version}
	if known, isKnown := l.values[id]; isKnown && known != value || !strings.HasPrefix(value, key+"=") {
		l.t.Errorf("version %v of %s has the values %q and %q", version, key, known, value)
	}
	l.values[id] = value
}

// walk lists all keys. It returns an error if a page has failed three times.
func (l *walkLoad) walk(dice *rand.Rand, through string) error {
	l.mu.Lock()
	oldest := maps.Clone(l.acknowledged)
	l.mu.Unlock()
	req := node.ListRequest{
		Prefix: []byte(walkPrefix),
		Limit:  oneOf(dice, 2, 5, 20, 100),
		Bytes:  oneOf(dice, 0, 400, 2000),
		Values: dice.IntN(4) > 0,
		Order:  oneOf(dice, peer.ByPartition, peer.ByPartition, peer.ByKey, peer.ByKeyDescending, peer.ByHash),
	}
	seen := map[string]bool{}
	for failures := 0; ; {
		page, err := l.page(through, req)
		if err != nil {
			failures++
			if failures == 3 {
				return err
			}
		}
		for i := range page.Entries {
			e := &page.Entries[i]
			key := string(e.Key)
			if seen[key] || e.Version.Compare(oldest[key]) < 0 {
				l.t.Errorf("a walk with %+v lists %s at %v after a write at %v; it has listed it before: %t", req, key, e.Version, oldest[key], seen[key])
			}
			seen[key] = true
			if req.Values {
				l.noteValue(key, e.Version, string(e.Value))
			}
		}
		if page.Complete {
			break
		}
		if err == nil {
			req.Cursor = page.Cursor
		}
		time.Sleep(within(dice, l.plan.pace/10))
		if other := l.clients.node(dice, ""); other != "" && (err != nil || dice.IntN(4) == 0) {
			through = other
		}
	}
	if len(seen) != walkedKeys {
		l.t.Errorf("a walk with %+v lists %d of %d keys", req, len(seen), walkedKeys)
	}
	return nil
}

// page lists one page. It is empty after an error.
func (l *walkLoad) page(through string, req node.ListRequest) (page node.Page, err error) {
	lost := l.reach(l.t.Context(), through, func(ctx context.Context, n *node.Node) { page, err = n.List(ctx, req) })
	if lost != nil {
		err = lost
	}
	l.event("client of %s: a page of %d keys from the cursor %q: %v", through, len(page.Entries), req.Cursor, err)
	if err != nil {
		return node.Page{}, err
	}
	return page, nil
}
