package server

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
)

// customStore is what Config.OpenStore has to return.
type customStore interface {
	nodeStore
	kv.Purger
	kv.Scanner
}

// openCustom calls Config.OpenStore. It closes a store that cannot run a node.
func openCustom(ctx context.Context, open func(context.Context) (kv.Store, error)) (nodeStore, error) {
	store, err := open(ctx)
	if err != nil {
		return nil, err
	}
	if store == nil {
		return nil, errors.New("it returned neither a store nor an error")
	}
	if err := checkCustom(store); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return store.(customStore), nil
}

// checkCustom returns the reason why a store cannot run a node, or nil.
func checkCustom(store kv.Store) error {
	if missing := missingMethods(store); len(missing) > 0 {
		return fmt.Errorf("%T must implement kv.Metadata, kv.Purger and kv.Scanner, but lacks %s", store, strings.Join(missing, ", "))
	}
	// Such a store would make the cluster a cache, whose members are all taken for Memcached.
	if evictor, ok := store.(kv.Evictor); ok && evictor.Evicts() {
		return fmt.Errorf("%T evicts entries, which a custom store must not do", store)
	}
	return nil
}

// missingMethods returns the methods of customStore that a store lacks, or has with another signature. Listing them
// by reflection would stop the linker from removing unused methods from the whole program.
func missingMethods(store kv.Store) (names []string) {
	type metaLoader interface {
		LoadMeta(context.Context, string) ([]byte, error)
	}
	type metaSaver interface {
		SaveMeta(context.Context, string, []byte) error
	}
	if _, ok := store.(metaLoader); !ok {
		names = append(names, "LoadMeta")
	}
	if _, ok := store.(metaSaver); !ok {
		names = append(names, "SaveMeta")
	}
	if _, ok := store.(kv.Purger); !ok {
		names = append(names, "Purge")
	}
	if _, ok := store.(kv.Scanner); !ok {
		names = append(names, "Scan")
	}
	return names
}
