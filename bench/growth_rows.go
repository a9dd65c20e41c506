package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/valyala/fastjson"
)

// docs/design/scale.md states these.
const (
	growthReplicas  = 3
	exportValueSize = 20_000
	listedKeys      = 30_000
	listedValueSize = 1000
	sortedPageKeys  = 100
	sortedPages     = 50 // in a turn
	scanPageKeys    = 1000
)

// growthStore is the data of a cluster, and the rows that read it.
type growthStore struct {
	url     string // for --store
	records records
	count   int
	rows    []growthRow
}

// growthRow is a measurement, with its lines of the table.
type growthRow struct {
	name    string
	turn    func(*growthCluster, context.Context) error
	long    bool // Its turns are too long to fit between the rounds of repair.
	figures []growthFigure
}

// growthFigure derives a line of the table from the cost of a turn.
type growthFigure struct {
	unit string
	of   func(cost) float64
}

func growthStores(exportMB int) []growthStore {
	exported := records{prefix: "large", size: exportValueSize}
	exportedKeys := exportMB * million / exportValueSize
	listed := records{prefix: "small", size: listedValueSize}
	export := growthRow{
		name: fmt.Sprintf("an export of %g GB", float64(exportMB)/1000),
		turn: (*growthCluster).export,
		long: true,
		figures: []growthFigure{
			{"bytes over its size", func(c cost) float64 { return c.bytes / float64(exported.bytes(exportedKeys)) }},
			{"CPU seconds", func(c cost) float64 { return c.cpu }},
		},
	}
	sorted := growthRow{
		name: "100 sorted keys with values",
		turn: (*growthCluster).listSortedPages,
		figures: []growthFigure{
			{"bytes over their size", func(c cost) float64 { return c.bytes / float64(listed.bytes(sortedPages*sortedPageKeys)) }},
			{"CPU ms", func(c cost) float64 { return 1000 * c.cpu / sortedPages }},
		},
	}
	scan := growthRow{
		name: "`SCAN` of 30,000 keys by 1,000",
		turn: (*growthCluster).scan,
		figures: []growthFigure{
			{"MB", func(c cost) float64 { return c.bytes / million }},
			{"CPU ms", func(c cost) float64 { return 1000 * c.cpu }},
		},
	}
	return []growthStore{
		{"memory", exported, exportedKeys, []growthRow{export}},
		{"disk:DIR", listed, listedKeys, []growthRow{sorted, scan}},
	}
}

// export checks that an export has each key once, with its value.
func (c *growthCluster) export(ctx context.Context) error {
	var keys []string
	err := c.client.get(ctx, "/v1/export", func(body io.Reader) error {
		var parser fastjson.Parser
		lines := bufio.NewScanner(body)
		lines.Buffer(make([]byte, mib), mib)
		for lines.Scan() {
			record, err := parser.ParseBytes(lines.Bytes())
			if err != nil {
				return cmp.Or(lines.Err(), err) // An aborted export ends within a line.
			}
			key, err := c.checkRecord(record)
			if err != nil {
				return err
			}
			keys = append(keys, key)
		}
		return lines.Err()
	})
	if err != nil {
		return err
	}
	return c.checkAllKeys(keys)
}

// listSortedPages lists from the same random start keys in each turn.
func (c *growthCluster) listSortedPages(ctx context.Context) error {
	random := rand.New(rand.NewPCG(1, 2))
	for range sortedPages {
		first := random.IntN(len(c.keys) - sortedPageKeys)
		want := c.keys[first:][:sortedPageKeys]
		got, err := c.listSorted(ctx, want[0])
		if err != nil {
			return err
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("the listing from %s has the keys %q", want[0], got)
		}
	}
	return nil
}

// listSorted returns sortedPageKeys keys, and checks their values. It follows the cursor of a short page.
func (c *growthCluster) listSorted(ctx context.Context, start string) (keys []string, _ error) {
	var parser fastjson.Parser
	for cursor := ""; ; {
		var text bytes.Buffer
		path := fmt.Sprintf("/v1/keys?values=true&start=%s&limit=%d%s", start, sortedPageKeys-len(keys), cursor)
		if err := c.client.get(ctx, path, func(body io.Reader) error {
			_, err := text.ReadFrom(body)
			return err
		}); err != nil {
			return nil, err
		}
		page, err := parser.ParseBytes(text.Bytes())
		if err != nil {
			return nil, err
		}
		for _, record := range page.GetArray("keys") {
			key, err := c.checkRecord(record)
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
		if len(keys) >= sortedPageKeys || page.GetBool("complete") {
			return keys, nil
		}
		cursor = "&cursor=" + string(page.GetStringBytes("cursor"))
	}
}

func (c *growthCluster) scan(context.Context) error {
	var keys []string
	if err := scanPages(c.client.resp, scanPageKeys, func(page []string) bool {
		keys = append(keys, page...)
		return true
	}); err != nil {
		return err
	}
	return c.checkAllKeys(keys)
}

// checkRecord returns the key of an exported or listed record, or an error if its value is wrong.
func (c *growthCluster) checkRecord(record *fastjson.Value) (string, error) {
	key := string(record.GetStringBytes("key"))
	want := base64.StdEncoding.AppendEncode(nil, c.records.value(make([]byte, c.records.size), key))
	if !bytes.Equal(record.GetStringBytes("value_b64"), want) {
		return "", fmt.Errorf("the record %.120s has a wrong value", record)
	}
	return key, nil
}

// checkAllKeys returns an error unless got has each stored key exactly once. It sorts got.
func (c *growthCluster) checkAllKeys(got []string) error {
	slices.Sort(got)
	if !slices.Equal(got, c.keys) {
		return fmt.Errorf("got %d keys, want each of %d once", len(got), len(c.keys))
	}
	return nil
}
