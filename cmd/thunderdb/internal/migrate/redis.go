package migrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

const (
	clusterSlots = 16384
	// maxDatabases ends the search for databases on a server that accepts any number.
	maxDatabases = 4096
	allDatabases = -1
)

// Redis is a server, or the Redis Cluster that it belongs to. It is read with SCAN and DUMP, which need no
// replication privileges. Each key is a snapshot, but the whole is not.
type Redis struct {
	Password string
	TLS      *tls.Config // nil for a plaintext connection
	// AllowIncomplete permits reading a replica that is not connected to its master, as it may be all that is left.
	AllowIncomplete bool

	host, port, user string
	db               int
}

var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+://`)

// IsURL reports whether a source is a URL rather than a file name.
func IsURL(source string) bool { return urlScheme.MatchString(source) }

// ParseURL parses redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], or rediss:// for TLS. Its errors quote
// nothing, because any part of a malformed URL may be the password.
func ParseURL(text string) (*Redis, error) {
	r := &Redis{db: allDatabases}
	scheme, rest, _ := strings.Cut(text, "://")
	switch strings.ToLower(scheme) {
	case "rediss", "valkeys":
		r.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	case "redis", "valkey":
	default:
		return nil, errors.New("the URL must start with redis:// or rediss://")
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		user, password, both := strings.Cut(rest[:at], ":")
		rest = rest[at+1:]
		if !both { // as in redis-cli
			password = user
			user = ""
		}
		var userErr, passwordErr error
		r.user, userErr = url.PathUnescape(user)
		if r.Password, passwordErr = url.PathUnescape(password); userErr != nil || passwordErr != nil {
			return nil, errors.New("the URL's user or password has an invalid % escape; write %25 for a percent sign")
		}
	}
	u, err := url.Parse("redis://" + rest)
	if err != nil || u.Hostname() == "" || strings.ContainsAny(rest, "?#,") {
		return nil, errors.New("want a URL of the form redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], with one host and no query")
	}
	r.host = u.Hostname()
	r.port = cmp.Or(u.Port(), "6379")
	if path := strings.TrimPrefix(u.Path, "/"); path != "" {
		db, err := strconv.ParseUint(path, 10, 31)
		r.db = int(db)
		if err != nil {
			return nil, errors.New("the URL's path must be a database number")
		}
	}
	return r, nil
}

// String returns the server's address, without credentials.
func (r *Redis) String() string { return net.JoinHostPort(r.host, r.port) }

// Database returns the database that the URL selects, if it selects one.
func (r *Redis) Database() (db int, selected bool) { return r.db, r.db != allDatabases }

// Includes reports whether a database is part of the source.
func (r *Redis) Includes(db int) bool { return r.db == allDatabases || r.db == db }

// Inventory says where the keys of a Redis are.
type Inventory struct {
	// Keys is their number, if nothing changes.
	Keys int64

	redis   *Redis
	slots   map[slotRange]string // the masters of a cluster
	servers []scannedServer
}

type slotRange struct{ first, last int64 }

type scannedServer struct {
	addr      string
	databases []int // those with keys
}

// on runs f with a connection. It flattens errors to text, so that they cannot be mistaken for those of
// the target cluster.
func (r *Redis) on(ctx context.Context, addr string, f func(*conn) error) error {
	c, err := r.dial(ctx, addr)
	if err == nil {
		defer c.close()
		err = f(c)
	}
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	text := "read Redis at " + addr + ": " + err.Error()
	if _, refused := errors.AsType[refusedError](err); refused {
		return refusedError(text)
	}
	return errors.New(text)
}

// Inventory connects to every master and finds its databases.
func (r *Redis) Inventory(ctx context.Context) (_ *Inventory, err error) {
	inv := &Inventory{redis: r}
	if inv.slots, err = r.masters(ctx, r.String()); err != nil {
		return nil, err
	}
	addrs := slices.Compact(slices.Sorted(maps.Values(inv.slots)))
	if len(addrs) == 0 {
		addrs = []string{r.String()}
	}
	for _, addr := range addrs {
		if err := r.on(ctx, addr, func(c *conn) error { return inv.addServer(c, addr) }); err != nil {
			return nil, err
		}
	}
	return inv, nil
}

// masters asks a server for the addresses of its cluster's masters. It returns none for a standalone server.
func (r *Redis) masters(ctx context.Context, addr string) (map[slotRange]string, error) {
	masters := map[slotRange]string{}
	return masters, r.on(ctx, addr, func(c *conn) error {
		slots, err := c.do("CLUSTER", "SLOTS")
		if _, refused := errors.AsType[replyError](err); refused {
			if hello, _ := c.do("HELLO", "2"); hello.field("mode") != "cluster" { // a server without HELLO has no ACLs either
				return nil
			}
		}
		if err != nil {
			return err
		}
		covered := int64(0)
		for _, s := range slots.items {
			span := slotRange{s.at(0).int(), s.at(1).int()}
			host := s.at(2, 0).text
			if host == "" || host == "?" {
				host, _, _ = net.SplitHostPort(addr)
			}
			masters[span] = net.JoinHostPort(host, s.at(2, 1).text)
			covered += span.last - span.first + 1
		}
		if covered != clusterSlots {
			return fmt.Errorf("only %d of the cluster's %d slots have a master", covered, clusterSlots)
		}
		return nil
	})
}

// addServer tries each database, because INFO and CONFIG are often restricted.
func (inv *Inventory) addServer(c *conn, addr string) error {
	s := scannedServer{addr: addr}
	first := inv.redis.db
	last := inv.redis.db
	if first == allDatabases {
		first = 0
		last = maxDatabases - 1
	}
	for db := first; db <= last; db++ {
		err := c.selectDB(db)
		if refusal, refused := errors.AsType[replyError](err); refused && db > first {
			isDeniedByCluster := len(inv.slots) > 0 && refusal.has("NOPERM")
			if refusal.has("ERR") || isDeniedByCluster {
				break
			}
			err = fmt.Errorf("%w; to import only database 0, end the URL with /0", err)
		}
		if err != nil {
			return err
		}
		size, err := c.do("DBSIZE")
		if _, refused := errors.AsType[replyError](err); err != nil && !refused {
			return err
		}
		// SCAN has the last word on the usual databases: a ThunderDB node's counts lag behind.
		inv.Keys += size.int()
		if db < 16 || db == first || size.text != "0" {
			s.databases = append(s.databases, db)
		}
	}
	inv.servers = append(inv.servers, s)
	return nil
}

// selectDB must be called in ascending order, because it sends nothing for database 0.
func (c *conn) selectDB(db int) (err error) {
	if db != 0 {
		_, err = c.do("SELECT", strconv.Itoa(db))
	}
	return err
}

// Each is the [Source] of the inventory's keys. It may visit a key twice.
func (inv *Inventory) Each(ctx context.Context, visit func(*rdb.Item) error) error {
	for i, s := range inv.servers {
		err := inv.redis.on(ctx, s.addr, func(c *conn) error {
			if err := inv.redis.checkFresh(c); err != nil {
				return err
			}
			if i == 0 { // the masters of a cluster have the same
				if err := visitLibraries(c, visit); err != nil {
					return err
				}
			}
			if err := (&scanner{conn: c, visit: visit}).run(s.databases); err != nil {
				return err
			}
			return inv.redis.checkFresh(c)
		})
		if err != nil {
			return err
		}
	}
	if len(inv.slots) == 0 {
		return nil
	}
	after, err := inv.redis.masters(ctx, inv.redis.String())
	if err == nil && !maps.Equal(after, inv.slots) {
		err = errors.New("the Redis Cluster moved slots or failed over during the import, so keys may be missing; run it again")
	}
	return err
}

// checkFresh returns an error for a replica that is not following its master.
func (r *Redis) checkFresh(c *conn) error {
	if r.AllowIncomplete {
		return nil
	}
	info, err := c.do("INFO", "replication")
	stale := strings.Contains(info.text, "master_link_status:down")
	if _, refused := errors.AsType[replyError](err); refused {
		var role reply
		role, err = c.do("ROLE")
		stale = role.at(0).text == "slave" && role.at(3).text != "connected"
	}
	if stale {
		return errors.New("it is a replica that is not connected to its master, so its data may be stale or incomplete; " +
			"name the master, or add --allow-incomplete")
	}
	if _, refused := errors.AsType[replyError](err); refused {
		return nil
	}
	return err
}

func visitLibraries(c *conn, visit func(*rdb.Item) error) error {
	libraries, err := c.do("FUNCTION", "LIST")
	if _, refused := errors.AsType[replyError](err); refused {
		return nil
	}
	for i := 0; i < len(libraries.items) && err == nil; i++ {
		err = visit(rdb.Library([]byte(libraries.items[i].field("library_name"))))
	}
	return err
}
