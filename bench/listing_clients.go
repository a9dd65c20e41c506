package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/valyala/fastjson"
	etcdv3 "go.etcd.io/etcd/client/v3"
)

// folderQuery says how a folder is listed. With fromStart, its name is the start of a range that has no end.
type folderQuery struct{ values, fromStart bool }

// documentClient has the requests on documents that client lacks.
type documentClient interface {
	putAll(ctx context.Context, keys []string) error
	// list returns the listed keys. It is an error if a requested value is wrong.
	list(ctx context.Context, folder string, q folderQuery) ([]string, error)
	// swap reads a document, and writes it unless it has changed since.
	swap(ctx context.Context, key string) (swapped bool, err error)
}

type httpDocuments struct {
	*httpClient
	*documents
	parser fastjson.Parser
}

func (d *documents) dialHTTP(c *cluster, node int) (client, error) {
	to, err := dialHTTP(c, node)
	plain, _ := to.(*httpClient)
	return &httpDocuments{httpClient: plain, documents: d}, err
}

func (c *httpDocuments) get(_ context.Context, keys []string) error {
	err := c.do(http.MethodGet, "/v1/kv/"+keys[0], "")
	return cmp.Or(err, c.check(keys[0], c.response.Body()))
}

func (c *httpDocuments) put(_ context.Context, keys []string) error {
	return c.do(http.MethodPut, "/v1/kv/"+keys[0], c.body(keys[0]))
}

// putAll leaves it to the later reads and counts to detect a failed operation.
func (c *httpDocuments) putAll(_ context.Context, keys []string) error {
	ops := each(keys, func(key string) string {
		return `{"op":"put","key":"` + key + `","value":"` + strings.ReplaceAll(c.body(key), `"`, `\"`) + `"}`
	})
	return c.do(http.MethodPost, "/v1/batch", "["+strings.Join(ops, ",")+"]")
}

func (c *httpDocuments) list(_ context.Context, folder string, q folderQuery) (keys []string, err error) {
	path := fmt.Sprintf("/v1/keys?prefix=%s&values=%t", folder, q.values)
	for cursor := ""; ; {
		if q.fromStart {
			path = fmt.Sprintf("/v1/keys?start=%s&limit=%d", folder, folderSize-len(keys))
		}
		if err := c.do(http.MethodGet, path+cursor, ""); err != nil {
			return nil, err
		}
		page, err := c.parser.ParseBytes(c.response.Body())
		for _, listed := range page.GetArray("keys") {
			key := string(listed.GetStringBytes("key"))
			keys = append(keys, key)
			if q.values {
				err = cmp.Or(err, c.check(key, listed.GetStringBytes("value")))
			}
		}
		reachedLimit := q.fromStart && len(keys) >= folderSize
		if err != nil || reachedLimit || page.GetBool("complete") {
			return keys, err
		}
		cursor = "&cursor=" + string(page.GetStringBytes("cursor"))
	}
}

func (c *httpDocuments) swap(ctx context.Context, key string) (bool, error) {
	if err := c.get(ctx, []string{key}); err != nil {
		return false, err
	}
	c.begin(http.MethodPut, "/v1/kv/"+key, c.body(key))
	c.request.Header.SetBytesV("If-Match", c.response.Header.Peek("ETag"))
	err := c.expect(http.StatusNoContent)
	if status := c.response.StatusCode(); status == http.StatusPreconditionFailed || status == http.StatusConflict {
		return false, nil
	}
	return err == nil, err
}

type etcdDocuments struct {
	etcdClient
	*documents
}

func (d *documents) dialEtcd(c *cluster, node int) (client, error) {
	to, err := dialEtcd(c, node)
	plain, _ := to.(etcdClient)
	return etcdDocuments{plain, d}, err
}

func (c etcdDocuments) get(ctx context.Context, keys []string) error {
	_, err := c.revision(ctx, keys[0])
	return err
}

// revision reads and checks a document.
func (c etcdDocuments) revision(ctx context.Context, key string) (int64, error) {
	found, err := c.Get(ctx, key)
	if err != nil || len(found.Kvs) == 0 {
		return 0, cmp.Or(err, c.check(key, nil))
	}
	return found.Kvs[0].ModRevision, c.check(key, found.Kvs[0].Value)
}

func (c etcdDocuments) put(ctx context.Context, keys []string) error {
	_, err := c.Put(ctx, keys[0], c.body(keys[0]))
	return err
}

func (c etcdDocuments) putOp(key string) etcdv3.Op { return etcdv3.OpPut(key, c.body(key)) }

func (c etcdDocuments) putAll(ctx context.Context, keys []string) error {
	_, err := c.Txn(ctx).Then(each(keys, c.putOp)...).Commit()
	return err
}

func (c etcdDocuments) list(ctx context.Context, folder string, q folderQuery) (keys []string, err error) {
	opts := []etcdv3.OpOption{etcdv3.WithPrefix()}
	if q.fromStart {
		opts = []etcdv3.OpOption{etcdv3.WithFromKey(), etcdv3.WithLimit(folderSize)}
	}
	if !q.values {
		opts = append(opts, etcdv3.WithKeysOnly())
	}
	found, err := c.Get(ctx, folder, opts...)
	if err != nil {
		return nil, err
	}
	for _, listed := range found.Kvs {
		key := string(listed.Key)
		keys = append(keys, key)
		if q.values {
			err = cmp.Or(err, c.check(key, listed.Value))
		}
	}
	return keys, err
}

func (c etcdDocuments) swap(ctx context.Context, key string) (bool, error) {
	revision, err := c.revision(ctx, key)
	if err != nil {
		return false, err
	}
	result, err := c.Txn(ctx).If(etcdv3.Compare(etcdv3.ModRevision(key), "=", revision)).Then(c.putOp(key)).Commit()
	return err == nil && result.Succeeded, err
}

// respDocuments only reads documents.
type respDocuments struct {
	*respClient
	*documents
}

func (d *documents) dialRESP(c *cluster, node int) (client, error) {
	to, err := connectRESP(c, node)
	return respDocuments{to, d}, err
}

func (c respDocuments) get(_ context.Context, keys []string) error {
	got, err := redis.Bytes(c.Do("GET", keys[0]))
	return cmp.Or(err, c.check(keys[0], got))
}
