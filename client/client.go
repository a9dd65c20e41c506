package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/redact"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

// DefaultAddr is the default HTTP address of a node.
const DefaultAddr = "127.0.0.1:8080"

// Options configures a [Client]. The zero value is ready to use.
type Options struct {
	// HTTP sends the requests. The default reuses connections, does not request compression, and
	// has a 3 s connect timeout. Redirects are not followed unless CheckRedirect is set, because a
	// redirect could change the key. Unless the transport supports net/http/httptrace, as
	// [http.Transport] does, a write that times out while connecting fails with [ErrUnclear].
	HTTP *http.Client
	// Token is sent as a bearer token with every request.
	Token string
	// TLS configures HTTPS, including mTLS, unless HTTP is set. If TLS is not nil, addresses
	// without a scheme use https://.
	TLS *tls.Config
	// Timeout limits each attempt, from connecting to the end of the response. The default is 10
	// s; a negative value disables it. It does not apply to imports and exports, but an export
	// fails after five minutes of silence. So does an import, if another node answers.
	Timeout time.Duration
	// Tries is the maximum number of attempts per request. The default is 4; 1 disables retries.
	Tries int
	// RepeatWrites also retries a Batch, or an unconditional Put or Delete, whose outcome is
	// unknown. It is off by default because the retry could overwrite another client's newer
	// write.
	RepeatWrites bool
	// RouteToOwner sends each request on a single key straight to the key's owner, which saves a hop.
	// The client learns the ring in the background and follows its changes. It falls back to any node
	// if the owner fails or cannot be reached at its advertised address.
	RouteToOwner bool
	// DB selects a database, 0 to 15, for the methods on single keys, listings, DeleteRange, Txn and Watch,
	// and for imported records that name none. Unless it is 0, Batch and the exports fail with [ErrBadRequest],
	// and so does Import at a record that names another database.
	DB int
}

// Client is a connection pool for one cluster. It is safe for concurrent use and sends
// requests to its addresses round-robin. See the package documentation for retries and errors.
type Client struct {
	http  *http.Client
	nodes []*endpoint
	next  atomic.Uint32 // the round-robin counter that selects a request's first node

	// These are nil if Options.HTTP was set.
	names     *nodehttp.Failover // It dials for http.
	plainHTTP *http.Client       // It skips no address of a name.

	router *router // nil without RouteToOwner
	prober *prober

	token        string        // "" for none
	timeout      time.Duration // the limit for each attempt, or 0 for none
	db           int
	tries        int
	repeatWrites bool
	customHTTP   bool // Options.HTTP was set.
	mayQueue     bool // The transport may limit the connections to a node.
}

// New returns a client with default options. Each address is a host:port or a URL, which may
// include a reverse proxy's sub-path, such as "https://example.com/db". Without addresses it
// uses [DefaultAddr]. New does not connect. The client discovers other nodes only with
// [Options.RouteToOwner].
func New(addrs ...string) (*Client, error) {
	return Options{}.New(addrs...)
}

// New is like the function [New], with these options.
func (o Options) New(addrs ...string) (*Client, error) {
	if len(addrs) == 0 {
		addrs = []string{DefaultAddr}
	}
	c := &Client{
		token:        o.Token,
		timeout:      o.Timeout,
		db:           o.DB,
		tries:        o.Tries,
		repeatWrites: o.RepeatWrites,
		customHTTP:   o.HTTP != nil,
	}
	if c.customHTTP {
		c.http = withoutRedirects(o.HTTP)
	} else {
		c.names = nodehttp.NewFailover(o.TLS, http.ProxyFromEnvironment)
		c.http = withoutRedirects(c.names.HTTP)
		c.plainHTTP = withoutRedirects(nodehttp.Client(o.TLS, http.ProxyFromEnvironment))
	}
	c.mayQueue = mayQueue(c.http)
	c.prober = &prober{c: c, running: map[*endpoint]func(){}}
	switch {
	case c.timeout == 0:
		c.timeout = timelimit.Of(10 * time.Second)
	case c.timeout < 0:
		c.timeout = 0
	}
	if c.tries <= 0 {
		c.tries = 4
	}
	nodes, err := parseAddrs(addrs, o.TLS != nil)
	if err != nil {
		return nil, err
	}
	c.nodes = nodes
	if o.RouteToOwner {
		c.router = &router{c: c}
	}
	return c, nil
}

// Close ends background requests and closes idle connections. It does not interrupt requests in flight.
func (c *Client) Close() {
	if c.router != nil {
		c.router.stop()
	}
	c.prober.stop()
	c.http.CloseIdleConnections()
	if c.plainHTTP != nil {
		c.plainHTTP.CloseIdleConnections()
	}
}

// withoutRedirects returns a copy of base that does not follow redirects unless base sets CheckRedirect.
func withoutRedirects(base *http.Client) *http.Client {
	h := *base
	if h.CheckRedirect == nil {
		h.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return &h
}

var errAddr = errors.New("expected host:port or a URL such as https://host:port/path")

// parseAddrs parses all addresses. It reports credentials before other mistakes: if a list was split at a comma in a
// password, the invalid address before them holds the start of that password.
func parseAddrs(addrs []string, useTLS bool) (nodes []*endpoint, first error) {
	for _, addr := range addrs {
		n, err := parseAddr(addr, useTLS)
		switch {
		case err == nil:
			nodes = append(nodes, n)
		case strings.Contains(addr, "@"):
			return nil, fmt.Errorf("address %q: %w", redact.Address(addr), nodehttp.ErrCredentials)
		case first == nil:
			first = fmt.Errorf("address %q: %w", redact.Address(addr), err)
		}
	}
	return nodes, first
}

// parseAddr parses a host:port or a URL. If addr has no scheme, useTLS selects https instead of http.
func parseAddr(addr string, useTLS bool) (*endpoint, error) {
	u, err := url.Parse(nodehttp.WithScheme(addr, useTLS))
	if err != nil {
		return nil, errAddr // The parser's error would quote a URL that the user never typed.
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasExtraParts := u.User != nil || strings.ContainsAny(addr, "?#")
	if !isHTTP || u.Hostname() == "" || hasExtraParts {
		return nil, errAddr
	}
	base := strings.TrimRight(u.EscapedPath(), "/")
	return &endpoint{url: u.Scheme + "://" + u.Host + base, scheme: u.Scheme, name: nodehttp.HostPort(u), base: base}, nil
}
