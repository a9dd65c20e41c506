package notify

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A node serves writes before the members with subscribers have noticed that it is back. So it starts by presuming
// that they all want every class, and then the classes of the cluster's setting, until they have had time to say.

// SettingKey returns the key that holds the cluster's flags, once CONFIG SET has been used.
func SettingKey() []byte { return namespace.Internal.Key([]byte("config/notify-keyspace-events")) }

// Startup is what a bus needs to find the cluster's setting.
type Startup struct {
	// Default applies unless the cluster has stored other flags.
	Default Flags
	// Serves returns nil once the node serves clients.
	Serves func() error
	// DoAll is that of node.Substrate.
	DoAll func(ctx context.Context, ops []kv.Op) []kv.Result
}

// PresumeInterest makes the bus send the events of a node's first writes. It must be called before the node runs.
func (b *Bus) PresumeInterest(s Startup) {
	b.startup = s
	b.presumed.Store(uint32((^Flags(0)).Classes()))
}

// endPresumption narrows the presumed classes to the setting, and then ends them.
func (b *Bus) endPresumption(ctx context.Context) {
	defer b.presumed.Store(0)
	backoff := sleep.Backoff{First: time.Millisecond, Max: tickEvery}
	for try := 0; b.startup.Serves() != nil; try++ {
		if !sleep.For(ctx, backoff.Delay(try)) {
			return
		}
	}
	b.presumed.Store(uint32(b.startup.readSetting(ctx).Classes()))
	sleep.For(ctx, settingLease)
}

// readSetting returns the default if it cannot read the stored flags within a lease.
func (s *Startup) readSetting(ctx context.Context) Flags {
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	for {
		stored := s.DoAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: SettingKey()}}})[0]
		flags, err := ParseFlags(string(stored.Entry.Value))
		if stored.Err == nil && err == nil {
			return flags
		}
		if errors.Is(stored.Err, kv.ErrNotFound) || !sleep.For(ctx, tickEvery) {
			return s.Default
		}
	}
}
