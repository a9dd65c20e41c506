package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

const replacedKeys = 20_000

// volumeRow is a measurement. Its costs are further lines of the table.
type volumeRow struct {
	name    string
	measure volumeMeasurement
	costs   []volumeFigure
}

type volumeMeasurement func(c *volumeCluster, ctx context.Context, length time.Duration) (volumeTurn, error)

type volumeRequest func(*volumeCluster, context.Context, client) error

// volumeFigure is a line of the table.
type volumeFigure struct {
	name string
	of   func(volumeTurn) float64
}

// volumeRows has the reads first, so that they find the stores as they were loaded.
func volumeRows() []volumeRow {
	overHTTP := (*documents).dialHTTP
	overRESP := (*documents).dialRESP
	kbRead := func(t volumeTurn) float64 { return t.disk.BytesRead / 1000 / t.count }
	return []volumeRow{
		{"a single GET, ms", oneClient(overHTTP, (*volumeCluster).get), nil},
		{"GET, 50 clients, per second", manyClients((*volumeCluster).get), operationsPer("GET")},
		{"GET of a cached key beside those clients, ms", (*volumeCluster).cachedBesideLoad, nil},
		{"`MGET` of 100 keys, ms", oneClient(overRESP, (*volumeCluster).mget), nil},
		{"a folder of ten with values, ms", oneClient(overHTTP, (*volumeCluster).listFolder), nil},
		{"a sorted page of 1,000 names, ms", oneClient(overHTTP, (*volumeCluster).listPage), nil},
		{"PUT, 50 clients, per second", manyClients((*volumeCluster).put), operationsPer("PUT")},
		{"`MSET` of 100 keys, ms", oneClient(overRESP, (*volumeCluster).mset), nil},
		{"an import that replaces 20,000 keys, seconds", (*volumeCluster).replaceKeys, []volumeFigure{{"KB read per imported key and node", kbRead}}},
	}
}

func operationsPer(request string) []volumeFigure {
	return []volumeFigure{
		{"disk reads per " + request, func(t volumeTurn) float64 { return t.disk.Reads / t.count }},
		{"disk writes per " + request, func(t volumeTurn) float64 { return t.disk.Writes / t.count }},
	}
}

// oneClient measures the mean latency of consecutive requests.
func oneClient(dial func(*documents, *cluster, int) (client, error), request volumeRequest) volumeMeasurement {
	return func(c *volumeCluster, ctx context.Context, length time.Duration) (volumeTurn, error) {
		to, err := dial(c.documents, c.cluster, 0)
		if err != nil {
			return volumeTurn{}, err
		}
		defer to.Close()
		rate, calls, err := repeat(ctx, 1, length, func(int) error { return request(c, ctx, to) })
		return volumeTurn{result: 1000 / rate, count: calls}, err
	}
}

// manyClients measures the requests per second of HTTP clients at all nodes.
func manyClients(request volumeRequest) volumeMeasurement {
	return func(c *volumeCluster, ctx context.Context, length time.Duration) (t volumeTurn, err error) {
		err = withConnections(c.cluster, commandClients, c.nodes, c.dial, func(all []client) (err error) {
			t.result, t.count, err = repeat(ctx, len(all), length, func(i int) error { return request(c, ctx, all[i]) })
			return err
		})
		return t, err
	}
}

// cachedBesideLoad measures the mean latency of reading one key, while other clients read uncached keys.
func (c *volumeCluster) cachedBesideLoad(ctx context.Context, length time.Duration) (volumeTurn, error) {
	const pause = 5 * time.Millisecond // Without it, a quiet moment would contribute most of the samples.
	to, err := c.dial(c.cluster, 0)
	if err != nil {
		return volumeTurn{}, err
	}
	defer to.Close()
	cached := c.documents.keys[:1]
	for range 20 { // This reaches the caches of all replicas that serve it.
		if err := to.get(ctx, cached); err != nil {
			return volumeTurn{}, err
		}
	}
	loaded := make(chan error)
	go func() {
		_, err := manyClients((*volumeCluster).get)(c, ctx, length)
		loaded <- err
	}()
	var waited time.Duration
	_, calls, err := repeat(ctx, 1, length, func(int) error {
		if err := launch.Sleep(ctx, pause); err != nil {
			return err
		}
		began := time.Now()
		err := to.get(ctx, cached)
		waited += time.Since(began)
		return err
	})
	return volumeTurn{result: 1000 * waited.Seconds() / calls, count: calls}, cmp.Or(err, <-loaded)
}

// replaceKeys measures an import of existing keys. It counts each key once per node.
func (c *volumeCluster) replaceKeys(ctx context.Context, _ time.Duration) (volumeTurn, error) {
	file := c.path("records", 0)
	if err := c.unused.single.use(replacedKeys, func(keys []string) error {
		var text bytes.Buffer
		for _, key := range keys {
			fmt.Fprintln(&text, key, c.documents.body(key))
		}
		return os.WriteFile(file, text.Bytes(), 0o600)
	}); err != nil {
		return volumeTurn{}, err
	}
	began := time.Now()
	err := command(ctx, c.program, "import", "--format", "text", "--addr", c.addr(0, httpPort), file)
	return volumeTurn{result: time.Since(began).Seconds(), count: float64(replacedKeys * c.nodes)}, err
}
