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

// settings holds the Memcached settings that matter to the store.
type settings struct {
	maxItem int  // the maximum item size in bytes, including all overhead
	evicts  bool // false if the server was started with -M
}

// errNotMemcached marks errors from a server that is not Memcached, or has an unsupported version or
// configuration. Retrying does not help.
var errNotMemcached = errors.New("unsupported Memcached server")

// probe reads and checks the server's version and settings. If the server does not respond, probe retries
// until ctx is done, and passes the reason for each retry to Options.Waits.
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
			// A timeout never replaces an earlier error, which is more informative.
			last = fmt.Errorf("memcached %s: %w", srv.addr, err)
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

// readSettings reads the server's version and settings, and returns an error if the store cannot use that server.
func (c *conn) readSettings() (settings, error) {
	c.send("version\r\nstats settings\r\n")
	set := settings{evicts: true}
	line, err := c.readLine()
	if err != nil {
		return set, err
	}
	version, ok := strings.CutPrefix(string(line), "VERSION ")
	if !ok {
		switch {
		case strings.HasPrefix(version, "ERROR Too many"):
			return set, errors.New(version) // The server has too many connections, so a retry may succeed.
		case strings.HasPrefix(version, "CLIENT_ERROR unauthenticated"):
			return set, fmt.Errorf("%w: it requires a password (-Y)", errNotMemcached)
		default:
			return set, fmt.Errorf("%w: unexpected reply %.60q", errNotMemcached, line)
		}
	}
	// Version 1.6.13 is the first whose md (delete) command checks the CAS token.
	var major, minor, patch int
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
			set.maxItem, _ = strconv.Atoi(value) // A malformed size yields 0, which is rejected as too small.
		case name == "evictions":
			set.evicts = value != "off"
		case name == "cas_enabled" && value == "no":
			return set, fmt.Errorf("%w: it was started without cas (-C)", errNotMemcached)
		}
	}
}
