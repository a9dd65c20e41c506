package memcachekv

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// settings is what a store wants to know of a server.
type settings struct {
	maxItem int  // bytes of the largest item, all included
	evicts  bool // false with -M
}

// errNotMemcached is wrapped by what a wrong answer means: asking again does
// not help.
var errNotMemcached = errors.New("unsupported Memcached server")

// probe asks the server what it is, until ctx ends where it does not answer, and
// tells the store's Waits why it goes on.
func (srv *server) probe(ctx context.Context) error {
	var last error
	for {
		err := srv.once(ctx, func(c *conn) (err error) {
			srv.settings, err = c.readSettings()
			return err
		})
		if err == nil {
			return nil
		}
		if timeout := net.Error(nil); last == nil || !errors.As(err, &timeout) || !timeout.Timeout() {
			last = fmt.Errorf("memcached %s: %w", srv.addr, err) // which says more than that there was no more time
		}
		if errors.Is(err, errNotMemcached) {
			return last
		}
		srv.store.opts.Waits(last)
		if !sleep.For(ctx, 100*time.Millisecond) {
			return last
		}
	}
}

// readSettings asks for the version and the settings, and whether a store can use
// such a server.
func (c *conn) readSettings() (settings, error) {
	c.send("version\r\nstats settings\r\n")
	set := settings{evicts: true}
	line, err := c.readLine()
	if err != nil {
		return set, err
	}
	version, ok := strings.CutPrefix(string(line), "VERSION ")
	switch {
	case ok:
	case strings.HasPrefix(version, "ERROR Too many"):
		return set, errors.New(version) // may pass
	case strings.HasPrefix(version, "CLIENT_ERROR unauthenticated"):
		return set, fmt.Errorf("%w: it requires a password (-Y)", errNotMemcached)
	default:
		return set, fmt.Errorf("%w: unexpected reply %.60q", errNotMemcached, line)
	}
	var major, minor, patch int // 1.6.13 is the first whose md compares the cas
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err == nil && major*1e6+minor*1e3+patch < 1_006_013 {
		return set, fmt.Errorf("%w: it is version %s, and 1.6.13 or newer is needed", errNotMemcached, version)
	}
	for {
		line, err := c.readLine()
		if err != nil {
			return set, err
		}
		stat, ok := strings.CutPrefix(string(line), "STAT ")
		switch name, value, _ := strings.Cut(stat, " "); {
		case stat == "END" && set.maxItem < minItem:
			return set, fmt.Errorf("%w: its largest item is %d bytes, start it with -I %dk or more", errNotMemcached, set.maxItem, minItem>>10)
		case stat == "END":
			return set, nil
		case !ok:
			return set, fmt.Errorf("%w: unexpected reply to stats settings: %.60q", errNotMemcached, line)
		case name == "item_size_max":
			set.maxItem, _ = strconv.Atoi(value) // 0, which is too small
		case name == "evictions":
			set.evicts = value != "off"
		case name == "cas_enabled" && value == "no":
			return set, fmt.Errorf("%w: it was started without cas (-C)", errNotMemcached)
		}
	}
}
