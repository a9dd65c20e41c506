package main

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

const folderSize = 10

// documents is JSON objects in folders, under keys such as user/0000042/doc7. Keys share a few thousand bodies, which
// is too many for the compression of a block to notice.
type documents struct{ keys, bodies []string }

func newDocuments(count, size int) *documents {
	d := new(documents)
	for i := range count {
		d.keys = append(d.keys, fmt.Sprintf("user/%07d/doc%d", i/folderSize, i%folderSize))
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 4000 {
		body := []byte("{")
		for field := 0; len(body) < size-60; field++ {
			body = fmt.Appendf(body, `"field%d":"%016x%016x",`, field, rnd.Uint64(), rnd.Uint64())
		}
		body = append(body, `"rest":"`...)
		d.bodies = append(d.bodies, string(body)+strings.Repeat("x", size-len(body)-2)+`"}`)
	}
	return d
}

func (d *documents) body(key string) string {
	return d.bodies[int(crc32.ChecksumIEEE([]byte(key))>>1)%len(d.bodies)]
}

func (d *documents) check(key string, got []byte) error {
	if string(got) != d.body(key) {
		return fmt.Errorf("%s has the value %.80q", key, got)
	}
	return nil
}

// load stores all documents, in batches within etcd's limits of 128 operations and 1.5 MB.
func (d *documents) load(ctx context.Context, c *cluster) error {
	const loaders = 6
	batches := slices.Collect(slices.Chunk(d.keys, min(128, million/len(d.bodies[0]))))
	err := c.eachClient(loaders, c.nodes, func(i int, to client) (err error) {
		for ; i < len(batches) && err == nil; i += loaders {
			err = cmp.Or(to.(documentClient).putAll(ctx, batches[i]), ctx.Err())
		}
		return err
	})
	return cmp.Or(err, c.awaitIdle(ctx))
}

func folderOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// checkFolder returns an error unless got is exactly the keys of a folder.
func checkFolder(folder string, got []string, wantSorted bool) error {
	if !wantSorted {
		slices.Sort(got)
	}
	for i := range folderSize {
		if len(got) != folderSize || got[i] != folder+"doc"+strconv.Itoa(i) {
			return fmt.Errorf("%s has the keys %q", folder, got)
		}
	}
	return nil
}
