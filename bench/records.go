package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"log"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/kv"
)

// records is a family of numbered keys. Each value is incompressible, and follows from its key and
// the revision, so any amount of data can be verified without a copy.
type records struct {
	prefix   string
	size     int // of a value in bytes, a multiple of 8
	revision uint64
}

func (r records) key(i int) string { return fmt.Sprintf("%s:%010d", r.prefix, i) }

// keys returns the keys with numbers in [from, end).
func (r records) keys(from, end int) (all []string) {
	for i := from; i < end; i++ {
		all = append(all, r.key(i))
	}
	return all
}

// bytes returns the size of so many keys with their values.
func (r records) bytes(count int) int { return count * (len(r.key(0)) + r.size) }

// sample returns count keys that are spread evenly over the first total.
func (r records) sample(count, total int) (some []string) {
	for i := range count {
		some = append(some, r.key(i*total/count))
	}
	return some
}

// revised returns the same keys with other values.
func (r records) revised() records {
	r.revision++
	return r
}

// value overwrites buffer with the value of key.
func (r records) value(buffer []byte, key string) []byte {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(key)) // It never fails.
	random := rand.NewPCG(hash.Sum64(), r.revision)
	buffer = buffer[:0]
	for len(buffer) < r.size {
		buffer = binary.LittleEndian.AppendUint64(buffer, random.Uint64())
	}
	return buffer
}

// set writes keys in one pipeline.
func (r records) set(conn *respClient, keys []string) error {
	value := make([]byte, r.size)
	for _, key := range keys {
		_ = conn.Send("SET", key, r.value(value, key)) // pipeline returns its error.
	}
	return conn.pipeline()
}

// write stores keys through the first node, unless that fails.
func (r records) write(ctx context.Context, c *cluster, keys []string) error {
	return r.inPipelines(c, keys, func(to *retrier, part []string) error {
		return to.do(ctx, func(conn *respClient) error { return r.set(conn, part) })
	})
}

// verify reads keys, and returns an error for a missing or wrong value.
func (r records) verify(ctx context.Context, c *cluster, keys []string) error {
	return r.inPipelines(c, keys, func(to *retrier, part []string) error {
		var values [][]byte
		err := to.do(ctx, func(conn *respClient) (err error) {
			for _, key := range part {
				_ = conn.Send("GET", key) // Do returns its error.
			}
			values, err = redis.ByteSlices(conn.Do(""))
			return err
		})
		if err != nil {
			return err
		}
		want := make([]byte, r.size)
		for i, key := range part {
			if !bytes.Equal(values[i], r.value(want, key)) {
				return fmt.Errorf("%s has %d bytes that are not revision %d", key, len(values[i]), r.revision)
			}
		}
		return nil
	})
}

// inPipelines calls do with consecutive parts of keys, on two connections.
func (r records) inPipelines(c *cluster, keys []string, do func(*retrier, []string) error) error {
	parts := slices.Collect(slices.Chunk(keys, min(1000, mib/r.size)))
	var taken atomic.Int64
	return parallel(2, func(int) error {
		to := &retrier{cluster: c}
		defer to.disconnect()
		for i := int(taken.Add(1)) - 1; i < len(parts); i = int(taken.Add(1)) - 1 {
			if err := do(to, parts[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

// inStoredOrder groups keys by partition, as a disk store does. Writes in that order need few compactions.
func inStoredOrder(keys []string) []string { return slices.Concat(byPartition(keys)...) }

func byPartition(keys []string) [][]string {
	partitions := make([][]string, kv.DefaultPartitions)
	for _, key := range keys {
		p := kv.Partition([]byte(key), len(partitions))
		partitions[p] = append(partitions[p], key)
	}
	return partitions
}

// retrier is a connection that repeats a failed request at the next node, as an application would.
type retrier struct {
	cluster *cluster
	node    int
	conn    *respClient // nil while disconnected
}

// do repeats request until it succeeds, for at most two minutes. It logs each failure.
func (r *retrier) do(ctx context.Context, request func(*respClient) error) error {
	err := launch.Await(ctx, 100*time.Millisecond, 2*time.Minute, func() error {
		err := r.try(request)
		if err != nil {
			log.Printf("request to node %d: %v", r.node, err)
			r.disconnect()
			r.node = (r.node + 1) % r.cluster.nodes
		}
		return err
	})
	return cmp.Or(err, ctx.Err())
}

func (r *retrier) try(request func(*respClient) error) error {
	if r.conn == nil {
		conn, err := connectRESP(r.cluster, r.node)
		if err != nil {
			return err
		}
		r.conn = conn
	}
	return request(r.conn)
}

func (r *retrier) disconnect() {
	if r.conn != nil {
		_ = r.conn.Close() // No reply is outstanding.
		r.conn = nil
	}
}

// scanPages calls visit with each page of a SCAN, until that returns false or the keys end.
func scanPages(conn *respClient, pageSize int, visit func(keys []string) bool) error {
	for cursor := "0"; ; {
		reply, err := redis.Values(conn.Do("SCAN", cursor, "COUNT", pageSize))
		if err != nil {
			return err
		}
		var page []string
		if _, err := redis.Scan(reply, &cursor, &page); err != nil {
			return err
		}
		if !visit(page) || cursor == "0" {
			return nil
		}
	}
}
