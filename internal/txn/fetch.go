package txn

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// maxReadBytes bounds the values of the keys that one batch fetches.
const maxReadBytes = 2 * MaxWriteBytes

// miss adds a key or a page to the next fetch.
func (b *batch) miss(key []byte, what miss) {
	if len(b.missed) <= MaxKeys {
		b.missed[string(key)] = what
	}
}

// fetch reads the keys and pages that programs have missed.
func (b *batch) fetch(ctx context.Context) {
	b.finishReleases(ctx)
	ops := make([]kv.Op, 0, len(b.missed))
	for key := range b.missed {
		if b.failed[key] == nil {
			ops = append(ops, readOp([]byte(key)))
		}
	}
	b.e.cache.trim(b.e.l.cfg.Cache)
	// The size of the values shows only once they are read.
	for n := chunkOps / 2; len(ops) > 0; {
		part, before := ops[:min(n, len(ops))], b.readBytes
		if ops = ops[len(part):]; before > maxReadBytes {
			for i := range part {
				b.fail(part[i].Key, tooLarge("it reads more than %d MiB", maxReadBytes>>20))
			}
			continue
		}
		for i, r := range b.e.l.doAll(ctx, part) {
			b.fetched(part[i].Key, &r)
		}
		if b.readBytes-before < chunkBytes {
			n = 3 * chunkOps
		}
	}
	clear(b.missed)
}

// fetched adds what a read has found to the cache.
func (b *batch) fetched(key []byte, r *kv.Result) {
	c := &b.e.cache
	switch err := readError(r); {
	case err != nil:
		b.fail(key, err)
	case b.missed[string(key)] == missedKey:
		s, found := keySlot(key, r)
		s.fetched, c.keys[string(key)] = c.batch, s
		c.keyBytes, b.readBytes = c.keyBytes+s.size(), b.readBytes+len(s.entry.Value)
		b.newestEpoch = max(b.newestEpoch, found.ID.Epoch)
	case c.pages[string(key)] == nil: // unless a program has overwritten it meanwhile
		s := pageSlot(key, r)
		s.touched = c.attempt
		c.addPage(s)
	}
}

// finishReleases makes sure that the missed keys are no longer being released.
func (b *batch) finishReleases(ctx context.Context) {
	var ops []kv.Op
	for key := range b.missed {
		if s := b.e.cache.keys[key]; s != nil && s.releasing {
			ops = append(ops, writeBackOp(s))
		}
	}
	for i, r := range b.e.l.doAll(ctx, ops) {
		if r.Err != nil {
			b.fail(ops[i].Key, r.Err)
		} else {
			delete(b.e.cache.keys, string(ops[i].Key))
		}
	}
}
