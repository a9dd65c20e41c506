package main

import (
	"context"
	"fmt"

	etcdv3 "go.etcd.io/etcd/client/v3"

	"github.com/thunderdb/thunderdb/test/testkit/roundtrips"
)

// etcdWorkloads returns etcd's closest requests, by the name of ThunderDB's workload. It has no pipelines.
func etcdWorkloads(ctx context.Context, nodes []client) map[string]roundtrips.Workload {
	on := func(keys int, do func(etcdClient, context.Context, []string) error) func(*roundtrips.Request) error {
		return func(r *roundtrips.Request) error {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			return do(nodes[r.Node].(etcdClient), ctx, r.Keys(keys))
		}
	}
	return map[string]roundtrips.Workload{
		"GET":    {Name: "Get", Prepare: on(1, etcdClient.put), Run: on(1, etcdClient.get)},
		"SET":    {Name: "Put", Run: on(1, etcdClient.put)},
		"INCR":   {Name: "Txn", Run: on(1, etcdClient.createAll)},
		"MULTI":  {Name: "Txn", Run: on(2, etcdClient.createAll)},
		"txn":    {Name: "Txn", Run: on(2, etcdClient.createAll)},
		"MGET10": {Name: "Txn", Prepare: on(10, etcdClient.putAll), Run: on(10, etcdClient.getAll)},
	}
}

func etcdPut(key string) etcdv3.Op { return etcdv3.OpPut(key, valueOf(key)) }

func (c etcdClient) putAll(ctx context.Context, keys []string) error {
	_, err := c.Txn(ctx).Then(each(keys, etcdPut)...).Commit()
	return err
}

func (c etcdClient) createAll(ctx context.Context, keys []string) error {
	absent := func(key string) etcdv3.Cmp { return etcdv3.Compare(etcdv3.CreateRevision(key), "=", 0) }
	reply, err := c.Txn(ctx).If(each(keys, absent)...).Then(each(keys, etcdPut)...).Commit()
	if err == nil && !reply.Succeeded {
		return fmt.Errorf("one of %q exists", keys)
	}
	return err
}

func (c etcdClient) getAll(ctx context.Context, keys []string) error {
	reply, err := c.Txn(ctx).Then(each(keys, func(key string) etcdv3.Op { return etcdv3.OpGet(key) })...).Commit()
	if err != nil {
		return err
	}
	for i, key := range keys {
		var value []byte
		if found := reply.Responses[i].GetResponseRange().Kvs; len(found) > 0 {
			value = found[0].Value
		}
		err = check(key, value, err)
	}
	return err
}
