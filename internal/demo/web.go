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

	"github.com/thunderdb/thunderdb/console"
	"github.com/thunderdb/thunderdb/internal/demo/chaos"
)

// chaosDoc is GET /v1/chaos, which only demo --chaos has.
type chaosDoc struct {
	Acknowledged int64 `json:"acknowledged"`
	Lost         int64 `json:"lost"`
	Refused      int64 `json:"refused"`
	// RefusedSeconds is the longest that one request had to be repeated until it was done, since a
	// node was hurt last.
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

// noSniff has a browser trust Content-Type.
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
		_ = s.Serve(l) // until it is closed
	}()
	return func() { _ = s.Close(); <-ended }, nil
}

// handler answers itself what only this demo has, and has a node answer the rest. So the page and its
// routes are there while all nodes are away.
func (d *chaosDemo) handler() http.Handler {
	own := http.NewServeMux()
	own.HandleFunc("GET /v1/chaos", d.show)
	own.HandleFunc("POST /v1/chaos/{node}/{act}", d.do)
	page := console.Handler()
	own.Handle("GET /{$}", page)
	own.Handle("GET /console/", page)
	return onlyOwnPages(func(w http.ResponseWriter, r *http.Request) {
		if _, route := own.Handler(r); route == "" {
			d.pass(w, r) // not by own, which changes paths such as /v1/kv/a//b
			return
		}
		w.Header().Set(noSniff, "nosniff")
		own.ServeHTTP(w, r)
	})
}

// onlyOwnPages refuses what a page of another origin asks for: see httpapi/browser.go. Nodes do not
// need to look again.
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

// pass has a node that is up answer.
func (d *chaosDemo) pass(w http.ResponseWriter, r *http.Request) {
	i := slices.IndexFunc(d.fleet.nodes, func(n *node) bool { return n.status() == nodeUp })
	if i < 0 {
		refuse(w, http.StatusServiceUnavailable, "no node is up: heal one")
		return
	}
	proxy := httputil.ReverseProxy{
		Transport:     d.direct.Transport,
		FlushInterval: -1, // at once
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = "http", d.fleet.nodes[i].cfg.Listen.HTTP, ""
			for _, name := range []string{"Origin", "Sec-Fetch-Site"} { // judged here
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
	_ = json.NewEncoder(w).Encode(doc) // who does not read it has gone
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

// refuse answers with an error as nodes do, by RFC 9457.
func refuse(w http.ResponseWriter, status int, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set(noSniff, "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(struct { // who does not read it has gone
		Title  string `json:"title"`
		Status int    `json:"status"`
		Detail string `json:"detail"`
	}{strings.ToLower(http.StatusText(status)), status, detail})
}
