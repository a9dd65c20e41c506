package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/gomodule/redigo/redis"
)

// These requests take unused keys, and check their replies. Writes store the value that a key already has.

const batchSize = 100

func (c *volumeCluster) get(ctx context.Context, to client) error {
	return c.unused.single.use(1, func(keys []string) error { return to.get(ctx, keys) })
}

func (c *volumeCluster) put(ctx context.Context, to client) error {
	return c.unused.single.use(1, func(keys []string) error { return to.put(ctx, keys) })
}

func (c *volumeCluster) mget(_ context.Context, to client) error {
	return c.unused.single.use(batchSize, func(keys []string) error {
		values, err := redis.ByteSlices(to.(respDocuments).Do("MGET", redis.Args{}.AddFlat(keys)...))
		if err == nil && len(values) != len(keys) {
			return fmt.Errorf("got %d values, want %d", len(values), len(keys))
		}
		for i, value := range values {
			err = cmp.Or(err, c.documents.check(keys[i], value))
		}
		return err
	})
}

func (c *volumeCluster) mset(_ context.Context, to client) error {
	return c.unused.single.use(batchSize, func(keys []string) error {
		mset := args{"MSET"}
		for _, key := range keys {
			mset = append(mset, key, c.documents.body(key))
		}
		return to.(respDocuments).pipeline(mset)
	})
}

func (c *volumeCluster) listFolder(ctx context.Context, to client) error {
	return c.unused.folders.use(folderSize, func(keys []string) error {
		folder := folderOf(keys[0])
		got, err := to.(documentClient).list(ctx, folder, folderQuery{values: true})
		return cmp.Or(err, checkFolder(folder, got, false))
	})
}

func (c *volumeCluster) listPage(_ context.Context, to client) error {
	return c.unused.pages.use(pageSize, func(want []string) error {
		got, err := to.(*httpDocuments).namesFrom(want[0], len(want))
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("the page from %s has %d names, which are not the expected ones", want[0], len(got))
		}
		return err
	})
}

// namesFrom returns count sorted keys. It follows the cursor if a page is cut short.
func (c *httpDocuments) namesFrom(start string, count int) (keys []string, _ error) {
	for cursor := ""; ; {
		if err := c.do(http.MethodGet, fmt.Sprintf("/v1/keys?start=%s&limit=%d%s", start, count-len(keys), cursor), ""); err != nil {
			return nil, err
		}
		page, err := c.parser.ParseBytes(c.response.Body())
		if err != nil {
			return nil, err
		}
		for _, listed := range page.GetArray("keys") {
			keys = append(keys, string(listed.GetStringBytes("key")))
		}
		if len(keys) >= count || page.GetBool("complete") {
			return keys, nil
		}
		cursor = "&cursor=" + string(page.GetStringBytes("cursor"))
	}
}
