package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/pingcap/go-ycsb/pkg/ycsb"
)

// fields is a record of go-ycsb. Its contents are random letters.
type fields = map[string][]byte

// encodeRow returns a record as a JSON object. That starts with the key, so that a reader can tell whose it is.
func encodeRow(key string, record fields) []byte {
	row := append(make([]byte, 0, rowSize(key)), rowStart(key)...)
	for _, name := range slices.Sorted(maps.Keys(record)) {
		row = fmt.Appendf(row, `,"%s":"%s"`, name, record[name])
	}
	return append(row, '}')
}

func rowStart(key string) string { return `{"key":"` + key + `"` }

func rowSize(key string) int {
	return len(`{"key":""}`) + len(key) + ycsbFields*(len(`,"field0":""`)+ycsbFieldBytes)
}

// checkRow returns an error unless row is a whole record of key.
func checkRow(key string, row []byte) error {
	if len(row) != rowSize(key) || !bytes.HasPrefix(row, []byte(rowStart(key))) {
		return fmt.Errorf("%s has the value %.80q, of %d bytes", key, row, len(row))
	}
	return nil
}

// insertedKeys is the keys that a system holds.
type insertedKeys struct {
	settled []string // sorted; inserted before the current workload

	mu     sync.Mutex // guards recent
	recent []string
}

func (k *insertedKeys) add(key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recent = append(k.recent, key)
}

// settle must be called while no operation is in flight.
func (k *insertedKeys) settle() {
	k.settled = append(k.settled, k.recent...)
	k.recent = nil
	slices.Sort(k.settled)
}

// checkScan returns an error if a scan is out of order, has a wrong value, or misses a settled key.
func (k *insertedKeys) checkScan(start string, limit int, got []keyedRow) error {
	first, _ := slices.BinarySearch(k.settled, start)
	expected := k.settled[first:]
	for i, found := range got {
		if found.key < start || (i > 0 && found.key <= got[i-1].key) {
			return fmt.Errorf("the scan from %s has %s out of order", start, found.key)
		}
		if len(expected) > 0 && expected[0] < found.key {
			return fmt.Errorf("the scan from %s skips %s", start, expected[0])
		}
		if len(expected) > 0 && expected[0] == found.key {
			expected = expected[1:]
		}
		if err := checkRow(found.key, found.row); err != nil {
			return err
		}
	}
	endsEarly := len(got) < limit && len(expected) > 0
	if endsEarly || len(got) > limit {
		return fmt.Errorf("the scan from %s has %d records, want %d", start, len(got), limit)
	}
	return nil
}

// checkedRows is one thread's database. It gives all systems the same encoding and the same checks.
// Reads return no fields, because the workloads do not use them.
type checkedRows struct {
	rowStore
	keys *insertedKeys
}

var _ ycsb.DB = (*checkedRows)(nil)

func (*checkedRows) InitThread(ctx context.Context, _, _ int) context.Context { return ctx }

func (*checkedRows) CleanupThread(context.Context) {}

func (c *checkedRows) Read(ctx context.Context, _, key string, _ []string) (fields, error) {
	row, err := c.read(ctx, key)
	if err != nil {
		return nil, err
	}
	return nil, checkRow(key, row)
}

func (c *checkedRows) Scan(ctx context.Context, _, start string, limit int, _ []string) ([]fields, error) {
	got, err := c.scan(ctx, start, limit)
	if err != nil {
		return nil, err
	}
	return nil, c.keys.checkScan(start, limit, got)
}

func (c *checkedRows) Update(ctx context.Context, _, key string, record fields) error {
	return c.write(ctx, key, encodeRow(key, record))
}

func (c *checkedRows) Insert(ctx context.Context, _, key string, record fields) error {
	if err := c.write(ctx, key, encodeRow(key, record)); err != nil {
		return err
	}
	c.keys.add(key)
	return nil
}

// Delete is in no core workload.
func (*checkedRows) Delete(context.Context, string, string) error { return errors.ErrUnsupported }
