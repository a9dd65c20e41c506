package journal

import (
	"context"

	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// WriteThrough stores the committed state of some keys, releases the claims that no request relies on, and waits for
// that. A batch may call it once it is applied, even while a write-back is running. A key whose write fails stays in
// the cache for the next write-back.
func (w *Writer) WriteThrough(ctx context.Context, keys []*cache.Key) {
	wb := &WriteBack{planned: w.cfg.Now()}
	for _, k := range keys {
		if k.State() != cache.Held {
			continue
		}
		if !w.reliedOn(k) {
			k.Release()
			w.cfg.Cache.KeptBytes += k.Size() // finishKeys subtracts it.
		}
		if k.Leaving() || k.Dirty {
			wb.addKey(k)
		}
	}
	if len(wb.ops) == 0 {
		return
	}
	w.cfg.Store.Before(storage.StepWriteBack)
	wb.results = w.cfg.Store.DoAll(ctx, wb.ops)
	w.finishKeys(wb)
}
