package main

import (
	"fmt"

	"github.com/magiconair/properties"
	"github.com/pingcap/go-ycsb/pkg/prop"
	_ "github.com/pingcap/go-ycsb/pkg/workload" // It registers the core workload.
	"github.com/pingcap/go-ycsb/pkg/ycsb"
)

// docs/design/benchmarks.md states these.
const (
	ycsbFields     = 10
	ycsbFieldBytes = 100
	maxScanLength  = 100
)

// ycsbWorkload is the shares of the operations, and the distribution of their keys.
type ycsbWorkload struct {
	name, distribution                          string
	read, update, insert, scan, readModifyWrite float64
}

var ycsbLoad = ycsbWorkload{name: "load", distribution: "uniform", insert: 1}

// ycsbWorkloads has those that insert last, so that the others find exactly the loaded records.
// The files that come with go-ycsb differ from YCSB's definitions: most have uniform keys, and their scans read one record.
var ycsbWorkloads = []ycsbWorkload{
	{name: "A: 50% reads, 50% updates", distribution: "zipfian", read: 0.5, update: 0.5},
	{name: "B: 95% reads, 5% updates", distribution: "zipfian", read: 0.95, update: 0.05},
	{name: "C: only reads", distribution: "zipfian", read: 1},
	{name: "F: 50% reads, 50% read-modify-writes", distribution: "zipfian", read: 0.5, readModifyWrite: 0.5},
	{name: "D: 95% reads of recent records, 5% inserts", distribution: "latest", read: 0.95, insert: 0.05},
	{name: "E: 95% scans, 5% inserts", distribution: "zipfian", scan: 0.95, insert: 0.05},
}

// generator returns the source of a workload's operations. Records are numbered from 0. Zipfian keys are
// among the first loaded ones, and an insert after the load takes the next number from stored on.
func (w ycsbWorkload) generator(loaded, stored int) (ycsb.Workload, error) {
	settings := map[string]any{
		prop.RecordCount: stored,
		// go-ycsb's Zipfian range includes this number. With loaded itself, it would draw a record that does not exist.
		prop.InsertCount: loaded - 1,
		// A record is one value, so an update replaces all its fields.
		prop.WriteAllFields:            true,
		prop.FieldCount:                ycsbFields,
		prop.FieldLength:               ycsbFieldBytes,
		prop.MaxScanLength:             maxScanLength,
		prop.RequestDistribution:       w.distribution,
		prop.ReadProportion:            w.read,
		prop.UpdateProportion:          w.update,
		prop.InsertProportion:          w.insert,
		prop.ScanProportion:            w.scan,
		prop.ReadModifyWriteProportion: w.readModifyWrite,
	}
	p := properties.NewProperties()
	for name, value := range settings {
		if _, _, err := p.Set(name, fmt.Sprint(value)); err != nil {
			return nil, fmt.Errorf("set %s: %w", name, err)
		}
	}
	return ycsb.GetWorkloadCreator("core").Create(p)
}
