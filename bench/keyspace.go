package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/pflag"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// keyspaceCommand measures how listing, counting, flushing and loading depend on the number of keys.
// It checks each answer.
func keyspaceCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	docs := docsFlag(flags)
	sizes := flags.IntSlice("keys", []int{million, 10 * million}, "the numbers of keys; the smallest is also the size of a load")
	return func(ctx context.Context, r *report) error {
		k := keyspace{step: slices.Min(*sizes), cells: map[string][]string{}}
		if k.step < 1000 {
			return errors.New("--keys: want at least 1000")
		}
		s := onDisk(*program)
		s.staysEmpty = true
		for _, size := range *sizes {
			if err := s.run(ctx, func(c *cluster) error {
				return c.withRESP(func(conn *respClient) error { return k.measure(ctx, c, conn, size) })
			}); err != nil {
				return fmt.Errorf("%d keys: %w", size, err)
			}
		}
		r.table("", "Keys", each(*sizes, inMillions)...)
		for _, name := range k.rows {
			r.row(name, k.cells[name]...)
		}
		return r.save(*docs, "design/benchmarks.md")
	}
}

func inMillions(n int) string { return fmt.Sprintf("%gM", float64(n)/million) }

type keyspace struct {
	step, keys int // the size of a load, and the keys in the cluster
	rows       []string
	cells      map[string][]string // by row
}

func (k *keyspace) add(row, cell string) {
	log.Println(row, cell)
	if k.cells[row] == nil {
		k.rows = append(k.rows, row)
	}
	k.cells[row] = append(k.cells[row], cell)
}

func userKey(i int) string { return fmt.Sprintf("user:%011d", i) }

// load adds records of 72 bytes.
func (k *keyspace) load(ctx context.Context, db *thunder.Client, count int) error {
	var text bytes.Buffer
	for range count {
		fmt.Fprintf(&text, "%s %040d%016x\n", userKey(k.keys), k.keys, rand.Uint64())
		k.keys++
	}
	totals, err := db.Import(ctx, thunder.Text, &text, nil)
	if err == nil && totals.Failed > 0 {
		err = fmt.Errorf("%d records were not stored", totals.Failed)
	}
	return err
}

// settle waits until every node holds all keys.
func (k *keyspace) settle(ctx context.Context, c *cluster) error {
	return awaitStatus(ctx, c.addr(0, httpPort), 500*time.Millisecond, func(s *thunder.Cluster) bool {
		return s.Settled && len(s.Members) == c.nodes && !slices.ContainsFunc(s.Members, func(m thunder.Member) bool { return m.Keys != int64(k.keys) })
	})
}

func (k *keyspace) measure(ctx context.Context, c *cluster, conn *respClient, size int) error {
	db, err := thunder.New(c.addr(0, httpPort))
	if err != nil {
		return err
	}
	defer db.Close()
	for k.keys = 0; k.keys < size; {
		if err := k.load(ctx, db, min(k.step, size-k.keys)); err != nil {
			return err
		}
	}
	if err := cmp.Or(k.settle(ctx, c), launch.Sleep(ctx, 10*time.Second)); err != nil { // for compactions
		return err
	}
	prefix := func() string { return strings.TrimSuffix(userKey(10*rand.IntN(size/10-10)), "0") }
	dbSize := func() (int, error) { return redis.Int(conn.Do("DBSIZE")) }
	scan := func() (int, error) {
		reply, err := redis.Values(conn.Do("SCAN", 0, "COUNT", 10))
		if err != nil {
			return 0, err
		}
		return length(reply[1], nil)
	}
	scanned, err := scan()
	if err != nil {
		return err
	}
	loadRow := "load the next " + inMillions(k.step)
	for _, q := range []query{
		{"list a prefix of 10 keys", 9, 10, func() (int, error) { return count(db.Keys(ctx, prefix())) }},
		{"the same with `KEYS`", 9, 10, func() (int, error) { return length(conn.Do("KEYS", prefix()+"*")) }},
		{"100 sorted keys", 9, 100, func() (int, error) { return count(db.SortedKeys(ctx, thunder.KeyRange{Start: prefix()}, 100)) }},
		{"`DBSIZE`", 51, size, dbSize},
		{"`SCAN 0 COUNT 10`", 51, scanned, scan},
		{loadRow, 1, 0, func() (int, error) { return 0, k.load(ctx, db, k.step) }},
		{"`FLUSHALL`, then `DBSIZE`", 1, 0, func() (left int, err error) {
			k.keys = 0
			if err := conn.pipeline(args{"FLUSHALL"}); err != nil {
				return 0, err
			}
			return dbSize()
		}},
		{"purge in the background", 1, 0, func() (int, error) { return 0, k.settle(ctx, c) }},
	} {
		cell, err := q.measure(c)
		if err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		if q.name == loadRow { // The manual takes the time of a load from the peers subcommand.
			log.Println(q.name, cell)
			continue
		}
		k.add(q.name, cell)
	}
	k.add("keys per `SCAN` page", fmt.Sprint(scanned))
	return nil
}

// query returns a number of keys, which must be want.
type query struct {
	name       string
	runs, want int
	do         func() (int, error)
}

// measure returns the median latency and the mean CPU time, in milliseconds.
func (q query) measure(c *cluster) (string, error) {
	took := make(samples, q.runs)
	cpu, err := c.cpuDuring(func() error {
		for i := range took {
			began := time.Now()
			if got, err := q.do(); err != nil || got != q.want {
				return cmp.Or(err, fmt.Errorf("got %d keys, want %d", got, q.want))
			}
			took[i] = time.Since(began).Seconds()
		}
		return nil
	})
	return fmt.Sprintf("%.0f (%.0f)", 1000*took.median(), 1000*cpu/float64(q.runs)), err
}

func length(reply any, err error) (int, error) {
	values, err := redis.Values(reply, err)
	return len(values), err
}

func count(keys iter.Seq2[thunder.KeyInfo, error]) (n int, err error) {
	for _, err = range keys {
		n++
	}
	return n, err
}
