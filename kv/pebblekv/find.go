package pebblekv

import "github.com/cockroachdb/pebble/v2"

// reading runs do, and then closes the iterator that its calls of find have shared. One iterator is valid for
// all these lookups, because the keys are locked.
func (w *work) reading(do func() error) error {
	defer func() {
		if w.before != nil {
			stats := w.before.Stats().InternalStats
			w.cached.lookups.writerMissBytes.Add(int64(stats.BlockBytes - stats.BlockBytesInCache))
			w.meter.prompt.finish(w.before)
			w.before = nil
		}
	}()
	return do()
}

// find looks up w.key in Pebble, and returns the encoded entry, which is valid until the next call.
//
// It uses an iterator because Pebble's Get skips the Bloom filters of the last level. Get would therefore read
// an SSTable block for each new key, and most keys looked up here are new.
func (w *work) find() (data []byte, found bool, err error) {
	if w.before == nil {
		w.before, err = w.db.NewIter(&pebble.IterOptions{UseL6Filters: true, UpperBound: entryKeys.End})
		if err != nil {
			return nil, false, err
		}
	}
	w.cached.lookups.misses.Add(1)
	if !w.before.SeekPrefixGE(w.key) {
		return nil, false, w.before.Error()
	}
	data, err = w.before.ValueAndErr()
	return data, err == nil, err
}
