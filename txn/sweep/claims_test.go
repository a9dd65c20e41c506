package sweep

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// indexedCluster has a store for each member, and a listing that never ends.
type indexedCluster struct {
	ring   *ring.Ring
	name   string
	stores []kv.Store
	pages  *atomic.Int64
}

func (c indexedCluster) Ring() *ring.Ring                         { return c.ring }
func (c indexedCluster) Name() string                             { return c.name }
func (indexedCluster) Replicas([]byte) []string                   { return nil }
func (indexedCluster) Evicted([]byte)                             {}
func (indexedCluster) DoAll(context.Context, []kv.Op) []kv.Result { return nil }

func (c indexedCluster) Members() (names []string) {
	for _, m := range c.ring.Members() {
		names = append(names, m.Name)
	}
	return names
}

func (c indexedCluster) List(context.Context, node.ListRequest) (node.Page, error) {
	time.Sleep(100 * time.Millisecond)
	c.pages.Add(1)
	return node.Page{}, nil
}

func (c indexedCluster) Send(ctx context.Context, name string, _ bool, question []byte) ([]byte, error) {
	return c.SendOn(ctx, name, 0, question)
}

func (c indexedCluster) SendOn(ctx context.Context, name string, _ uint8, question []byte) ([]byte, error) {
	return FindClaims(ctx, indexedCluster{ring: c.ring, name: name}, c.stores[c.ring.Index(name)], format.Decode(question[1:])), nil
}

func TestKeysAreListedUntilAMajorityHasAnIndex(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		memory, err := memorykv.New(memorykv.Options{Partitions: ringtest.Partitions})
		if err != nil {
			t.Fatal(err)
		}
		defer memory.Close()
		upgraded := fakes.NewSummaries(memory, ringtest.Partitions)
		upgraded.Drop(1)
		c := indexedCluster{ring: ringtest.New(t, 1, 1, 2, 3), pages: new(atomic.Int64), stores: []kv.Store{
			memory,
			&fakes.SummarizedStore{Store: memory, Kept: fakes.NewSummaries(memory, ringtest.Partitions)},
			&fakes.SummarizedStore{Store: memory, Kept: upgraded},
		}}
		s := New(Config{Node: c, Store: &storage.Store{Node: c}, Members: &storage.Sender{Node: c}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		time.AfterFunc(10*time.Second, func() { _ = upgraded.Build(ctx, 1) })
		if result := s.releaseClientKeys(ctx); !result.Finished || c.pages.Swap(0) < 20 {
			t.Fatalf("got %+v, want a listing that ends after the build", result)
		}
		if result := s.releaseClientKeys(ctx); !result.Finished || c.pages.Load() != 0 {
			t.Errorf("got %+v after %d pages, want no listing", result, c.pages.Load())
		}
	})
}
