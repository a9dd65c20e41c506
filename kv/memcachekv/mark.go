package memcachekv

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
)

// newMark returns a new mark, the random prefix of the names of all entries on one server.
func newMark() string { return rand.Text()[:13] } // 65 bits

// markItem returns the value of the item that stores a server's mark: the mark, followed by the store's list
// of servers.
func (st *Store) markItem(mark string) string { return mark + " " + strings.Join(st.addrs, ",") }

// keepMark verifies that the server still has the expected mark. If not, its entries were lost or are not the
// ones that this store wrote, so keepMark assigns a new mark. It also does so if Truncate has requested it.
// The new mark is saved in the record first, so that the old one is invalid even if it reappears.
func (srv *server) keepMark(ctx context.Context, c *conn) error {
	st := srv.store
	old := *srv.mark.Load()
	found, err := c.get(st.names.mark)
	if err != nil {
		return err
	}
	kept := string(found.value) == st.markItem(old)
	if kept && !srv.truncating.Load() {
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
	srv.truncating.Store(false) // This must happen before any entry is written under the new mark.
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

// checkList fails if the namespace's entries on this server were written with a different list or order of
// servers. Checking the list in the record is not enough, because the record is on the first server, and the
// new list may start with a different one.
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

// Truncate implements [kv.Truncater]. It gives every server a new key prefix, which makes all existing
// entries unreachable.
func (st *Store) Truncate(ctx context.Context) error {
	ctx, end, err := st.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	for _, srv := range st.servers {
		srv.truncating.Store(true)
	}
	for _, srv := range st.servers {
		if err := srv.checkNow(ctx); err != nil {
			return fmt.Errorf("invalidate all entries: %w", err)
		}
	}
	return nil
}
