package memcachekv

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
)

// newMark returns a prefix that no item's key has yet.
func newMark() string { return rand.Text()[:13] } // 65 bits

// markItem returns what the item of a mark holds: the mark and the list of
// servers that it was put there for.
func (st *Store) markItem(mark string) string { return mark + " " + strings.Join(st.addrs, ",") }

// keepMark compares the server's mark with the one it should have, and gives it
// a new one where they differ, for the entries there are lost, or are not those
// that this store left there; or where they are to be dropped. The record learns
// of it first, so that the old mark does not count any more when it comes back.
func (srv *server) keepMark(ctx context.Context, c *conn) error {
	st, old := srv.store, *srv.mark.Load()
	found, err := c.get(st.names.mark)
	if err != nil {
		return err
	}
	kept := string(found.value) == st.markItem(old)
	if kept && !srv.spent.Load() {
		return nil
	}
	mark := newMark()
	if err := st.changeRecord(func(r *record) { r.Marks[srv.index] = mark }); err != nil {
		return err
	}
	if home := st.servers[0]; srv == home {
		err = srv.writeRecord(c)
	} else {
		err = home.do(ctx, home.writeRecord)
	}
	if err != nil {
		return err
	}
	if err := c.put(st.names.mark, []byte(st.markItem(mark)), found.cas, 0); err != nil {
		return fmt.Errorf("write the server marker: %w", err)
	}
	srv.spent.Store(false) // before anything is written under the new mark
	srv.mark.Store(&mark)
	if kept {
		st.opts.Logger.Info("invalidated this node's entries on a Memcached server, as requested", "server", srv.addr)
	} else if old != "" {
		st.opts.Logger.Warn("a Memcached server has lost its entries or was replaced; treating it as empty", "server", srv.addr)
	} else if found.cas != 0 {
		st.opts.Logger.Warn("invalidated this node's entries on a Memcached server, because the metadata is lost", "server", srv.addr)
	}
	return nil
}

// checkList refuses a server that has entries of this namespace which were
// spread over other servers than these, or in another order. The first server's
// record says the same, but there another one may be the first.
func (srv *server) checkList(ctx context.Context) error {
	st := srv.store
	found, err := srv.read(ctx, st.names.mark)
	if err != nil || found.cas == 0 {
		return err
	}
	if _, list, _ := strings.Cut(string(found.value), " "); list != strings.Join(st.addrs, ",") {
		return st.errList(srv, list)
	}
	return nil
}

func (st *Store) errList(srv *server, list string) error {
	return fmt.Errorf("namespace %q on %s: the entries are spread over %s, not over %s: list the original servers in that order, or "+
		"to start empty, delete the items %s and %s on each server",
		st.opts.Namespace, srv.addr, list, strings.Join(st.addrs, ","), st.names.record, st.names.mark)
}

// Truncate implements [kv.Truncater]: it gives every server a new mark.
func (st *Store) Truncate(ctx context.Context) error {
	ctx, end, err := st.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	for _, srv := range st.servers {
		srv.spent.Store(true)
	}
	for _, srv := range st.servers {
		if err := srv.checkNow(ctx); err != nil {
			return fmt.Errorf("invalidate all entries: %w", err)
		}
	}
	return nil
}
