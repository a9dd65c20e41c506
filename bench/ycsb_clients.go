package main

import (
	"context"
	"errors"
	"io"

	"github.com/gomodule/redigo/redis"
	etcdv3 "go.etcd.io/etcd/client/v3"

	thunder "github.com/thunderdb/thunderdb/client"
)

// rowStore is one thread's client of one node.
type rowStore interface {
	io.Closer
	// read returns nil if the key does not exist.
	read(ctx context.Context, key string) ([]byte, error)
	write(ctx context.Context, key string, row []byte) error
	// scan returns up to limit keys from start on, in their order.
	scan(ctx context.Context, start string, limit int) ([]keyedRow, error)
}

type keyedRow struct {
	key string
	row []byte
}

// goRows uses ThunderDB's Go client.
type goRows struct{ db *thunder.Client }

func dialGoRows(c *cluster, node int) (rowStore, error) {
	db, err := thunder.Options{Timeout: requestTimeout, Tries: 1}.New(c.addr(node, httpPort)) // A retry would hide a failure.
	return goRows{db}, err
}

func (g goRows) Close() error {
	g.db.Close()
	return nil
}

func (g goRows) read(ctx context.Context, key string) ([]byte, error) {
	item, err := g.db.Get(ctx, key)
	if errors.Is(err, thunder.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return item.Value, nil
}

func (g goRows) write(ctx context.Context, key string, row []byte) error {
	_, err := g.db.Put(ctx, key, row)
	return err
}

func (g goRows) scan(ctx context.Context, start string, limit int) (rows []keyedRow, _ error) {
	for record, err := range g.db.Records(ctx, thunder.KeyRange{Start: start}, limit) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, keyedRow{record.RawKey(), record.RawValue()})
	}
	return rows, nil
}

type etcdRows struct{ etcdClient }

func dialEtcdRows(c *cluster, node int) (rowStore, error) {
	to, err := dialEtcd(c, node)
	plain, _ := to.(etcdClient)
	return etcdRows{plain}, err
}

func (e etcdRows) read(ctx context.Context, key string) ([]byte, error) {
	rows, err := e.find(ctx, key)
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0].row, nil
}

func (e etcdRows) write(ctx context.Context, key string, row []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := e.Put(ctx, key, string(row))
	return err
}

func (e etcdRows) scan(ctx context.Context, start string, limit int) ([]keyedRow, error) {
	return e.find(ctx, start, etcdv3.WithFromKey(), etcdv3.WithLimit(int64(limit)))
}

func (e etcdRows) find(ctx context.Context, key string, opts ...etcdv3.OpOption) (rows []keyedRow, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, err := e.Get(ctx, key, opts...)
	if err != nil {
		return nil, err
	}
	for _, entry := range found.Kvs {
		rows = append(rows, keyedRow{string(entry.Key), entry.Value})
	}
	return rows, nil
}

// respRows keeps each row in a Redis string.
type respRows struct{ *respClient }

func dialRESPRows(c *cluster, node int) (rowStore, error) {
	to, err := connectRESP(c, node)
	return respRows{to}, err
}

func (r respRows) read(_ context.Context, key string) ([]byte, error) {
	row, err := redis.Bytes(r.Do("GET", key))
	if errors.Is(err, redis.ErrNil) {
		return nil, nil
	}
	return row, err
}

func (r respRows) write(_ context.Context, key string, row []byte) error {
	_, err := r.Do("SET", key, row)
	return err
}

func (respRows) scan(context.Context, string, int) ([]keyedRow, error) {
	return nil, errors.ErrUnsupported
}
