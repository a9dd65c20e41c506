package demo

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
	"github.com/thunderdb/thunderdb/console"
)

// chaosDoc is the response to GET /v1/chaos, a route that exists only in demo --chaos.
type chaosDoc struct {
	Acknowledged int64 `json:"acknowledged"`
	Lost         int64 `json:"lost"`
	Refused      int64 `json:"refused"`
	// RefusedSeconds is the longest time that one request has taken, including retries, since the last fault.
	RefusedSeconds float64           `json:"refused_seconds"`
	Notice         string            `json:"notice"`
	Acts           []string          `json:"acts"`
	Nodes          []chaosNode       `json:"nodes"`
	Bank           *chaos.BankCounts `json:"bank"`
}

type chaosNode struct {
	Name  string `json:"name"`
	State string `json:"state"`
	// Damage says what was done to the node's store, until that is repaired or known to be harmless.
	Damage string `json:"damage,omitempty"`
}

// noSniff is the header that stops browsers from guessing a content type.
const noSniff = "X-Content-Type-Options"

// serve serves the console until stop is called.
func (d *chaosDemo) serve() (stop func(), err error) {
	l, err := net.Listen("tcp", d.fleet.page)
	if err != nil {
		return nil, err
	}
	s := &http.Server{Handler: d.handler(), ReadHeaderTimeout: 5 * time.Second}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.Serve(l) // It returns when stop closes the server.
	}()
	return func() { _ = s.Close(); <-ended }, nil
}

// handler serves the console and the /v1/chaos routes, and proxies all other requests to a node. The page and
// its controls therefore keep working while all nodes are down.
func (d *chaosDemo) handler() http.Handler {
	own := http.NewServeMux()
	own.HandleFunc("GET /v1/chaos", d.show)
	own.HandleFunc("POST /v1/chaos/{node}/{act}", d.do)
	page := console.Handler()
	own.Handle("GET /{$}", page)
	own.Handle("GET /console/", page)
	return onlyOwnPages(func(w http.ResponseWriter, r *http.Request) {
		if _, route := own.Handler(r); route == "" {
			d.forward(w, r) // Bypass the mux, which would clean paths such as /v1/kv/a//b.
			return
		}
		w.Header().Set(noSniff, "nosniff")
		own.ServeHTTP(w, r)
	})
}

// onlyOwnPages rejects cross-origin requests and unknown host names, as httpapi/browser.go does. The nodes
// behind the proxy need not repeat these checks.
func onlyOwnPages(next http.HandlerFunc) http.Handler {
	var origins http.CrossOriginProtection
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if bare, _, err := net.SplitHostPort(host); err == nil {
			host = bare
		}
		_, noIP := netip.ParseAddr(host)
		switch {
		case origins.Check(r) != nil:
			refuse(w, http.StatusForbidden, "cross-origin requests are not allowed")
		case noIP != nil && host != "localhost":
			refuse(w, http.StatusMisdirectedRequest, "unknown host: use an IP address or localhost")
		default:
			next(w, r)
		}
	})
}

// forward proxies a request to the first node that is up.
func (d *chaosDemo) forward(w http.ResponseWriter, r *http.Request) {
	i := slices.IndexFunc(d.fleet.nodes, func(n *node) bool { return n.status() == nodeUp })
	if i < 0 {
		refuse(w, http.StatusServiceUnavailable, "no node is up: heal one")
		return
	}
	proxy := httputil.ReverseProxy{
		Transport:     d.direct.Transport,
		FlushInterval: -1, // Flush after every write.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = d.fleet.nodes[i].cfg.Listen.HTTP
			r.Out.Host = ""
			for _, name := range []string{"Origin", "Sec-Fetch-Site"} { // onlyOwnPages has checked these.
				r.Out.Header.Del(name)
			}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			refuse(w, http.StatusServiceUnavailable, err.Error())
		},
	}
	proxy.ServeHTTP(w, r)
}

func (d *chaosDemo) show(w http.ResponseWriter, _ *http.Request) {
	c := d.load.Counts()
	doc := chaosDoc{
		Acknowledged: c.Acknowledged, Lost: c.Lost, Refused: c.Refused, RefusedSeconds: c.Lately.Seconds(),
		Notice: d.fleet.notice(), Acts: d.fleet.acts(), Bank: c.Bank,
	}
	damage := d.fleet.outstanding.Load()
	for _, n := range d.fleet.nodes {
		shown := chaosNode{Name: n.cfg.Name, State: n.status()}
		if damage != nil && damage.node == shown.Name {
			shown.Damage = damage.description
		}
		doc.Nodes = append(doc.Nodes, shown)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(doc) // An error means that the client has disconnected.
}

func (d *chaosDemo) do(w http.ResponseWriter, r *http.Request) {
	switch err := d.act(r.PathValue("act"), r.PathValue("node")); {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, errNoSuch):
		refuse(w, http.StatusNotFound, err.Error())
	case errors.Is(err, errPointless), errors.Is(err, errUnsafe):
		refuse(w, http.StatusConflict, err.Error())
	default:
		refuse(w, http.StatusInternalServerError, err.Error())
	}
}

// refuse sends an RFC 9457 problem document, the error format that nodes use.
func refuse(w http.ResponseWriter, status int, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set(noSniff, "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(struct { // An error means that the client has disconnected.
		Title  string `json:"title"`
		Status int    `json:"status"`
		Detail string `json:"detail"`
	}{strings.ToLower(http.StatusText(status)), status, detail})
}
