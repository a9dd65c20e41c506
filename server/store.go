package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memcachekv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
	"github.com/thunderdb/thunderdb/kv/rediskv"
)

// The kinds of store, as Store.URL begins.
const (
	storeMemory    = "memory"
	storeDisk      = "disk:"
	storeRedis     = "redis://"
	storeRedisTLS  = "rediss://"
	storeMemcached = "memcached://"
)

// storeCustom is the kind of a store from Config.OpenStore. Once the defaults are filled, only that has no URL.
const storeCustom = "Config.OpenStore"

// kind returns which kind of store is asked for, "" where there is none such.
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

// check checks what can be checked without opening anything.
func (s *Store) check(setting settingNames) error {
	var err error
	switch s.kind() {
	case storeMemory, storeCustom:
	case storeDisk:
		if s.dir() == "" {
			err = errors.New("specify a directory, as in disk:/var/lib/thunderdb")
		}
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
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.NoSync"), setting("Store.URL"), s.shown())
	}
	if s.Salvage && s.kind() != storeDisk {
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.Salvage"), setting("Store.URL"), s.shown())
	}
	if s.DiskCache != 0 && s.kind() != storeDisk {
		return fmt.Errorf("%s is for %s disk:DIR, not for %s", setting("Store.DiskCache"), setting("Store.URL"), s.shown())
	}
	if s.DiskCache > 0 && s.DiskCache < mib {
		return fmt.Errorf("%s %s: want at least 1MiB", setting("Store.DiskCache"), humanize.IBytes(uint64(s.DiskCache)))
	}
	if err := s.checkEviction(setting); err != nil {
		return err
	}
	return s.checkMaxMemory(setting)
}

func (s *Store) checkEviction(setting settingNames) error {
	policy, err := evict.ParsePolicy(s.Eviction)
	if err != nil {
		return fmt.Errorf("%s: %w", setting("Store.Eviction"), err)
	}
	if policy != evict.None && s.kind() != storeMemory {
		return fmt.Errorf("%s %s is for %s memory, not for %s", setting("Store.Eviction"), policy, setting("Store.URL"), s.shown())
	}
	return nil
}

// checkMaxMemory returns an error where no store could have that limit.
func (s *Store) checkMaxMemory(setting settingNames) error {
	if s.MaxMemory == 0 {
		return nil
	}
	if s.kind() != storeMemory {
		return fmt.Errorf("%s is for %s memory, not for %s", setting("Store.MaxMemory"), setting("Store.URL"), s.shown())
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

// nodeStore is what a node needs of its store, whichever it is.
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
	telling, stop := context.WithCancel(ctx)
	var told sync.WaitGroup
	told.Go(func() { wait.tell(telling, logger, s.shown()) })
	defer told.Wait()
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
		return nil, s.fault(err, i.setting)
	}
	return store, nil
}

// dir returns the directory of a store on disk.
func (s *Store) dir() string { return strings.TrimPrefix(s.URL, storeDisk) }

// hintDir returns where earlier versions kept the hints of a node whose store is on disk,
// "" of any other.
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

// fault returns an error that names the store as it was asked for.
func (s *Store) fault(err error, setting settingNames) error {
	if s.kind() == storeCustom {
		return fmt.Errorf("%s: %w", s.shown(), err)
	}
	return fmt.Errorf("%s %s: %w", setting("Store.URL"), s.shown(), err)
}

// shown returns what was asked for without a password.
func (s *Store) shown() string {
	if s.kind() == storeCustom {
		return storeCustom
	}
	at := strings.LastIndex(s.URL, "@")
	if at < 0 || s.kind() == storeDisk {
		return s.URL
	}
	return s.kind() + "***" + s.URL[at:] // also where it is misspelt
}

// peersName is what the addresses of known nodes are saved under.
const peersName = "peers"

// keepsakeTimeout bounds one access to a keepsake.
const keepsakeTimeout = 5 * time.Second

// keepsake is a membership.PeerStore in a node's store, which is open when the pool runs.
type keepsake struct{ meta kv.Metadata }

// Load implements membership.PeerStore.
func (k *keepsake) Load() ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timelimit.Of(keepsakeTimeout))
	defer cancel()
	data, err := k.meta.LoadMeta(ctx, peersName)
	if errors.Is(err, kv.ErrNotFound) {
		return nil, nil
	}
	return data, err
}

// Save implements membership.PeerStore.
func (k *keepsake) Save(data []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), timelimit.Of(keepsakeTimeout))
	defer cancel()
	return k.meta.SaveMeta(ctx, peersName, data)
}
