package command

import (
	"bytes"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection/hyperloglog"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

func hyperLogLogCommands() []Command {
	return []Command{
		define("pfadd", -2, oneKey, Modify, pfAdd, "Adds elements to a HyperLogLog."),
		define("pfcount", -2, allKeys, Read, pfCount, "Estimates the number of distinct elements added."),
		define("pfmerge", -2, allKeys, Modify, pfMerge, "Merges HyperLogLogs into the first."),
	}
}

// mergeEntry adds the HyperLogLog in e, if the key exists, to a sketch.
func mergeEntry(sketch *hyperloglog.Sketch, e *kv.Entry) error {
	switch {
	case e == nil:
		return nil
	case notString(e):
		return errWrongType
	}
	switch err := sketch.Merge(e.Value); {
	case errors.Is(err, hyperloglog.ErrCorrupt):
		return resp.Error("INVALIDOBJ Corrupted HLL object detected")
	case err != nil:
		return resp.Error("WRONGTYPE Key is not a valid HyperLogLog string value.")
	}
	return nil
}

func mergeKeys(ks Keyspace, sketch *hyperloglog.Sketch, keys [][]byte) error {
	for _, key := range slices.CompactFunc(slices.Clone(keys), bytes.Equal) {
		if err := mergeEntry(sketch, ks.Get(key)); err != nil {
			return err
		}
	}
	return nil
}

func pfAdd(ks Keyspace, args [][]byte) resp.Value {
	var sketch hyperloglog.Sketch
	old := ks.Get(args[1])
	if err := mergeEntry(&sketch, old); err != nil {
		return resp.Fail(err)
	}
	changed := old == nil
	for _, element := range args[2:] {
		changed = sketch.Add(element) || changed
	}
	if changed {
		ks.Set(args[1], withValue(old, sketch.Encode()))
	}
	return resp.Bool(changed)
}

func pfCount(ks Keyspace, args [][]byte) resp.Value {
	var sketch hyperloglog.Sketch
	if err := mergeKeys(ks, &sketch, args[1:]); err != nil {
		return resp.Fail(err)
	}
	return resp.Int(sketch.Count())
}

func pfMerge(ks Keyspace, args [][]byte) resp.Value {
	var sketch hyperloglog.Sketch
	if err := mergeKeys(ks, &sketch, args[1:]); err != nil {
		return resp.Fail(err)
	}
	ks.Set(args[1], withValue(ks.Get(args[1]), sketch.Encode()))
	return resp.OK()
}
