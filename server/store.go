package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/redact"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/unexpanded"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memcachekv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
	"github.com/thunderdb/thunderdb/kv/rediskv"
)

// The kinds of store, identified by the prefix of Store.URL.
const (
	storeMemory    = "memory"
	storeDisk      = "disk:"
	storeRedis     = "redis://"
	storeRedisTLS  = "rediss://"
	storeMemcached = "memcached://"
)

// storeCustom is the kind of a store from Config.OpenStore. Once the defaults are filled, only that has no URL.
const storeCustom = "Config.OpenStore"

// kind returns the kind of store that URL selects, or "" if it is not recognized.
func (s *Store) kind() string {
	switch s.URL {
	case "":
		return storeCustom
	case storeMemory:
		return storeMemory
	}
	for _, kind := range []string{storeDisk, storeRedis, storeRedisTLS, storeMemcached} {
		if strings.HasPrefix(s.URL, kind) {
			return kind
		}
	}
	return ""
}

// announcedKind returns the kind of store as the other nodes learn it.
func (s *Store) announcedKind() storekind.Kind {
	switch s.kind() {
	case storeMemory:
		return storekind.Memory
	case storeDisk:
		return storekind.Disk
	case storeRedis, storeRedisTLS:
		return storekind.Redis
	case storeMemcached:
		return storekind.Memcached
	case storeCustom:
		return storekind.Custom
	}
	return storekind.Unknown
}

// check validates the store's settings without opening files or connections.
func (s *Store) check(setting settingNames) error {
	var err error
	switch s.kind() {
	case storeMemory, storeCustom:
	case storeDisk:
		err = checkDir(s.dir())
	case storeRedis, storeRedisTLS:
		err = rediskv.Check(s.URL)
	case storeMemcached:
		err = memcachekv.Check(s.URL)
	default:
		err = errors.New("want memory, disk:DIR, redis://HOST:PORT/DB or memcached://HOST:PORT")
	}
	if err != nil {
		return s.fault(err, setting)
	}
	if s.NoSync && s.kind() != storeDisk {
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.NoSync"), setting("Store.URL"), s.redacted())
	}
	if s.Shared && s.kind() != storeDisk {
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.Shared"), setting("Store.URL"), s.redacted())
	}
	if s.Salvage && s.kind() != storeDisk {
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.Salvage"), setting("Store.URL"), s.redacted())
	}
	if s.DiskCache != 0 && s.kind() != storeDisk {
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.DiskCache"), setting("Store.URL"), s.redacted())
	}
	if s.DiskCache > 0 && s.DiskCache < mib {
		return fmt.Errorf("%s %s: want at least 1MiB", setting("Store.DiskCache"), humanize.IBytes(uint64(s.DiskCache)))
	}
	if err := s.checkEviction(setting); err != nil {
		return err
	}
	return s.checkMaxMemory(setting)
}

func checkDir(dir string) error {
	if dir == "" {
		return errors.New("specify a directory, as in disk:/var/lib/thunderdb")
	}
	return unexpanded.CheckDir(dir)
}

// checkStoreIsChosen returns an error if a node that is meant to last, or that has only a capacity, would get the memory
// store by default. c has no defaults yet.
func (c *Config) checkStoreIsChosen() error {
	policy, _ := evict.ParsePolicy(c.Store.Eviction) // checkEviction reports an invalid one.
	impliesMemory := policy != evict.None || c.Store.Discard
	if c.Store.URL != "" || c.OpenStore != nil || impliesMemory {
		return nil
	}
	if c.Store.MaxMemory != 0 {
		return memoryNotChosen(c.setting)
	}
	hasFixedPort := c.Listen.StandardPorts || slices.ContainsFunc(c.Listen.all(), func(a address) bool {
		_, port, _ := socket.SplitAddr(a.addr) // Listen.check reports an invalid one.
		return port != 0
	})
	if c.Name == "" && len(c.Cluster.Join) == 0 && !hasFixedPort {
		return nil
	}
	return fmt.Errorf(`a node with a name, a seed or a fixed port must choose its store: set %s to "disk:DIR" to keep its data, `+
		`or to "memory" if the data may be lost when the nodes stop`, c.setting("Store.URL"))
}

// memoryNotChosen returns the error for a MaxMemory that may be meant as a limit for a node that keeps its data.
func memoryNotChosen(setting settingNames) error {
	return fmt.Errorf("%s is for the memory store, which loses its data when the nodes stop: "+
		"to use that store, also set %s memory, or a policy in %s; to keep the data on disk, remove %[1]s",
		setting("Store.MaxMemory"), setting("Store.URL"), setting("Store.Eviction"))
}

func (s *Store) checkEviction(setting settingNames) error {
	policy, err := evict.ParsePolicy(s.Eviction)
	if err != nil {
		return fmt.Errorf("%s: %w", setting("Store.Eviction"), err)
	}
	if policy != evict.None && s.kind() != storeMemory {
		return fmt.Errorf("%s %s is for %s memory, not for %s", setting("Store.Eviction"), policy, setting("Store.URL"), s.redacted())
	}
	return nil
}

// checkMaxMemory returns an error if MaxMemory is set for another kind of store, or the memory store rejects it.
func (s *Store) checkMaxMemory(setting settingNames) error {
	if s.MaxMemory == 0 {
		return nil
	}
	if s.Shared {
		return memoryNotChosen(setting)
	}
	if s.kind() != storeMemory {
		return fmt.Errorf("%s is for %s memory, not for %s", setting("Store.MaxMemory"), setting("Store.URL"), s.redacted())
	}
	store, err := s.openMemory(s.MaxMemory)
	if err != nil {
		return fmt.Errorf("%s %s: %w", setting("Store.MaxMemory"), humanize.IBytes(uint64(s.MaxMemory)), err)
	}
	return store.Close()
}

func (s *Store) openMemory(bytes int64) (*memorykv.Store, error) {
	return memorykv.New(memorykv.Options{MaxBytes: bytes, Eviction: s.Eviction})
}

// nodeStore is the interface that a node requires of every store.
type nodeStore interface {
	kv.Store
	kv.Metadata
}

// openBackend opens the store that s selects, within the node's memory plan.
func (i *instance) openBackend(ctx context.Context, s *Store) (nodeStore, error) {
	logger := i.Logger.Named("store")
	memory := &i.memory
	var store nodeStore
	var err error
	var wait waiting
	logging, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { wait.logPeriodically(logging, logger, s.redacted()) })
	defer background.Wait()
	defer stop()
	switch s.kind() {
	case storeMemory:
		store, err = s.openMemory(max(memory.Store, s.MaxMemory))
	case storeDisk:
		store, err = pebblekv.Open(s.dir(), pebblekv.Options{
			NoSync: s.NoSync, CacheBytes: memory.Store, MemTableBytes: memory.MemTable, OpenTables: memory.OpenTables,
			SetAside: s.Salvage, Logger: logger,
		})
	case storeRedis, storeRedisTLS:
		store, err = rediskv.Open(ctx, s.URL, rediskv.Options{Namespace: i.Name, Waits: wait.note, Logger: logger})
	case storeMemcached:
		store, err = memcachekv.Open(ctx, s.URL, memcachekv.Options{Namespace: i.Name, Waits: wait.note, Logger: logger})
	case storeCustom:
		store, err = openCustom(ctx, i.OpenStore)
	}
	if err != nil {
		return nil, i.adviseIfUnwritable(s.fault(err, i.setting))
	}
	return store, nil
}

// dir returns the disk store's directory.
func (s *Store) dir() string { return strings.TrimPrefix(s.URL, storeDisk) }

// hintDir returns the directory in which earlier releases kept hints, or "" unless the store is on disk.
func (s *Store) hintDir() string {
	if s.kind() != storeDisk {
		return ""
	}
	return filepath.Join(s.dir(), "hints")
}

// storeIsPersistent reports whether the store's data is known to outlive the process. A custom store has to say so
// itself, which it can do only once it is open.
func (i *instance) storeIsPersistent() bool {
	if i.Store.kind() == storeCustom {
		store, ok := i.store.(kv.Durable)
		return ok && store.Durable()
	}
	return i.Store.kind() != storeMemory
}

// fault prefixes err with the store's setting and its redacted URL.
func (s *Store) fault(err error, setting settingNames) error {
	if s.kind() == storeCustom {
		return fmt.Errorf("%s: %w", s.redacted(), err)
	}
	if s.Shared {
		return fmt.Errorf("the store in %s: %w", s.dir(), err)
	}
	return fmt.Errorf("%s %s: %w", setting("Store.URL"), s.redacted(), err)
}

// redacted returns the store's URL with its credentials redacted, for use in messages.
func (s *Store) redacted() string {
	if s.kind() == storeCustom {
		return storeCustom
	}
	if s.kind() == storeDisk {
		return s.URL
	}
	return redact.Address(s.URL)
}

// peersName is the metadata key for the addresses of known nodes.
const peersName = "peers"

// peerStoreTimeout limits the time to load or save the addresses of known nodes.
const peerStoreTimeout = 5 * time.Second

// peerStore implements membership.PeerStore with the store's metadata. meta is set before the gossip pool runs.
type peerStore struct{ meta kv.Metadata }

// Load implements membership.PeerStore.
func (k *peerStore) Load() ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timelimit.Of(peerStoreTimeout))
	defer cancel()
	data, err := k.meta.LoadMeta(ctx, peersName)
	if errors.Is(err, kv.ErrNotFound) {
		return nil, nil
	}
	return data, err
}

// Save implements membership.PeerStore.
func (k *peerStore) Save(data []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), timelimit.Of(peerStoreTimeout))
	defer cancel()
	return k.meta.SaveMeta(ctx, peersName, data)
}
