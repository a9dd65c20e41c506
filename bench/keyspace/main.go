// Command keyspace measures how listing, counting, flushing and loading depend on the number of
// keys. It checks each answer, and writes the table of docs/keyspace.md. It runs on Linux.
package main

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/bench/internal/page"
	"github.com/thunderdb/thunderdb/client"
)

func main() {
	program := pflag.String("thunderdb", "../bin/thunderdb", "the `binary` to measure")
	sizes := pflag.IntSlice("keys", []int{1_000_000, 10_000_000}, "the numbers of keys; the smallest is also the size of a load")
	port := pflag.Int("port", 23300, "the first of 12 free loopback ports")
	docs := pflag.String("docs", "", "the Markdown `file` to update")
	pflag.Parse()
	if slices.Min(*sizes) < 1000 {
		log.Fatal("--keys: want at least 1000")
	}
	rows := []string{"| Keys |", "| --- |"}
	for _, size := range *sizes {
		results, err := run(*program, *port, size, slices.Min(*sizes))
		if err != nil {
			log.Fatalf("%d keys: %v", size, err)
		}
		rows[0], rows[1] = fmt.Sprintf("%s %gM |", rows[0], float64(size)/1e6), rows[1]+" ---: |"
		for i, r := range results {
			if len(rows) == i+2 {
				rows = append(rows, "| "+r.name+" |")
			}
			rows[i+2] += " " + r.figure + " |"
		}
	}
	table := strings.Join(rows, "\n") + "\n"
	if fmt.Print(table); *docs != "" {
		if err := page.Update(*docs, table); err != nil {
			log.Fatal(err)
		}
	}
}

type result struct{ name, figure string }

func run(program string, port, size, step int) ([]result, error) {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	dir, err := os.MkdirTemp("", "keyspace")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var c cluster
	defer c.stop()
	for err = c.start(ctx, program, dir, port); err == nil && c.keys < size; {
		err = c.load(ctx, min(step, size-c.keys))
	}
	if err == nil {
		err = c.settle(ctx)
	}
	if err != nil {
		return nil, err
	}
	time.Sleep(10 * time.Second) // for compactions
	return c.measureAll(ctx, step)
}

// operation returns a number of keys, which must be want.
type operation struct {
	name       string
	runs, want int
	do         func() (int, error)
}

func (c *cluster) measureAll(ctx context.Context, step int) (results []result, err error) {
	prefix := func() string { return strings.TrimSuffix(key(10*rand.IntN(c.keys/10-10)), "0") }
	dbSize := func() (int, error) { return redis.Int(c.redis.Do("DBSIZE")) }
	scan := func() (int, error) {
		reply, err := redis.Values(c.redis.Do("SCAN", 0, "COUNT", 10))
		if err != nil {
			return 0, err
		}
		return length(reply[1], nil)
	}
	scanned, err := scan()
	if err != nil {
		return nil, err
	}
	for _, op := range []operation{
		{"list a prefix of 10 keys", 9, 10, func() (int, error) { return count(c.http.Keys(ctx, prefix())) }},
		{"the same with `KEYS`", 9, 10, func() (int, error) { return length(c.redis.Do("KEYS", prefix()+"*")) }},
		{"100 sorted keys", 9, 100, func() (int, error) { return count(c.http.SortedKeys(ctx, client.KeyRange{Start: prefix()}, 100)) }},
		{"`DBSIZE`", 51, c.keys, dbSize},
		{"`SCAN 0 COUNT 10`", 51, scanned, scan},
		{fmt.Sprintf("load the next %gM", float64(step)/1e6), 1, 0, func() (int, error) { return 0, c.load(ctx, step) }},
		{"`FLUSHALL`, then `DBSIZE`", 1, 0, func() (int, error) {
			if _, err := c.redis.Do("FLUSHALL"); err != nil {
				return 0, err
			}
			c.keys = 0
			return dbSize()
		}},
		{"purge in the background", 1, 0, func() (int, error) { return 0, c.settle(ctx) }},
	} {
		figure, err := c.measure(op)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", op.name, err)
		}
		log.Println(op.name, figure)
		results = append(results, result{op.name, figure})
	}
	return append(results, result{"keys per `SCAN` page", strconv.Itoa(scanned)}), nil
}

// measure returns the median latency and the mean CPU time, in milliseconds.
func (c *cluster) measure(op operation) (string, error) {
	before, err := c.cpu()
	if err != nil {
		return "", err
	}
	took := make([]float64, op.runs)
	for i := range took {
		began := time.Now()
		if got, err := op.do(); err != nil || got != op.want {
			return "", cmp.Or(err, fmt.Errorf("got %d keys, want %d", got, op.want))
		}
		took[i] = time.Since(began).Seconds()
	}
	slices.Sort(took)
	after, err := c.cpu()
	return fmt.Sprintf("%.0f (%.0f)", 1000*took[op.runs/2], 1000*(after-before)/float64(op.runs)), err
}

func length(reply any, err error) (int, error) {
	values, err := redis.Values(reply, err)
	return len(values), err
}

func count(keys iter.Seq2[client.KeyInfo, error]) (n int, err error) {
	for _, err = range keys {
		n++
	}
	return n, err
}
