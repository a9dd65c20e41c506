package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
)

// keyPrefix begins the paths of most requests by far. They do not go through the router, for
// that costs about as much as their work.
const keyPrefix = "/v1/kv/"

// bulkPath is that of bulk loads.
const bulkPath = "/v1/bulk"

// handler serves a request, or returns why not. Where it has begun to answer by then, the
// connection breaks, so that what came of the answer is not taken for all.
type handler func(w http.ResponseWriter, r *http.Request) error

// action is what a route does for a method, and the right that a client needs for it.
type action struct {
	needs  auth.Permission
	handle handler
}

// methods are the actions of a route.
type methods map[string]action

func get(needs auth.Permission, h handler) methods {
	return methods{http.MethodGet: {needs, h}, http.MethodHead: {needs, h}}
}
func post(needs auth.Permission, h handler) methods { return methods{http.MethodPost: {needs, h}} }

// route is a path with what it does for each method. A path that ends in
// {key} or another name stands for all that begin so.
type route struct {
	path    string
	methods methods
	public  bool // needs no token
	urgent  bool // is served however much is in flight: who watches over the node has to hear from it
	judges  bool // its handlers judge which keys a client may use: see grant

	prefix    string // the path before its name, "" where it has none
	hasKey    bool   // its name is a key
	endpoints map[string]*endpoint
}

// newRoutes returns the routes of the API.
func (s *Server) newRoutes(registry *prometheus.Registry) []route {
	metrics := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	all := []route{
		{path: keyPrefix + "{key}", methods: methods{
			http.MethodGet: {rightRead, s.onKey(kv.Get, s.getKey)}, http.MethodHead: {rightRead, s.onKey(kv.Get, s.getKey)},
			http.MethodPut: {rightWrite, s.onKey(kv.Put, s.putKey)}, http.MethodPatch: {rightWrite, s.onKey(kv.Update, s.patchKey)},
			http.MethodDelete: {rightWrite, s.onKey(kv.Delete, s.deleteKey)},
		}},
		{path: "/v1/keys", judges: true, methods: methods{
			http.MethodGet: {rightRead, s.listKeys}, http.MethodHead: {rightRead, s.listKeys}, http.MethodDelete: {rightWrite, s.deleteKeys},
		}},
		{path: "/v1/batch", methods: post(rightRead|rightWrite, s.batch), judges: true},
		{path: "/v1/txn", methods: post(rightRead|rightWrite, s.runTxn), judges: true},
		{path: commandPath, methods: post(rightRead|rightWrite, s.runCommand), judges: true},
		{path: bulkPath, methods: post(rightWrite, s.bulk), judges: true},
		{path: bulkCheckPath, methods: post(rightWrite, s.bulk), judges: true},
		{path: "/v1/export", methods: methods{http.MethodGet: {rightRead, resetIfKilled(s.export)}}, judges: true},
		{path: "/v1/watch", methods: methods{http.MethodGet: {rightRead, s.watchKeys}}, judges: true},
		{path: "/v1/explain/{key}", methods: get(rightRead, s.explain)},
		{path: "/v1/cluster", methods: get(rightMetrics, s.clusterStatus)},
		{path: "/v1/cluster/leave", methods: post(rightAdmin, s.leaveCluster)},
		{path: "/v1/cluster/recover", methods: post(rightAdmin, s.recoverCluster)},
		{path: "/v1/cluster/forget/{name}", methods: post(rightAdmin, s.forgetMember)},
		{path: "/v1/cluster/replicas/{n}", methods: methods{
			http.MethodGet: {rightMetrics, s.planReplicas}, http.MethodPost: {rightAdmin, s.setReplicas},
		}},
		{path: "/v1/ring", methods: get(rightMetrics, s.ringTable)},
		{path: "/v1/whoami", methods: get(rightMetrics, s.whoAmI)},
		{path: "/", methods: get(rightMetrics, s.showConsole), public: true},
		{path: "/console/{file}", methods: get(rightMetrics, s.showConsole), public: true},
		{path: "/v1/openapi.yaml", methods: get(rightMetrics, s.describe), public: true},
		{path: "/livez", methods: get(rightMetrics, s.live), public: true, urgent: true},
		{path: "/readyz", methods: get(rightMetrics, s.ready), public: true, urgent: true},
		{path: "/startupz", methods: get(rightMetrics, s.started), public: true, urgent: true},
		{path: "/metrics", methods: get(rightMetrics, func(w http.ResponseWriter, r *http.Request) error {
			metrics.ServeHTTP(w, r)
			return nil
		}), urgent: true},

		{path: "/get/{key}", methods: get(rightRead, s.legacyGet)},
		{path: "/put", methods: post(rightWrite, s.legacyPut), judges: true},
		{path: "/delete/{key}", methods: methods{http.MethodDelete: {rightWrite, s.legacyDelete}}},
		{path: "/batch", methods: post(rightWrite, s.legacyBatch), judges: true},
		{path: "/snapshot", methods: methods{http.MethodGet: {rightRead, resetIfKilled(s.legacySnapshot)}}},
		{path: "/ping", methods: get(rightMetrics, s.legacyPing)},

		{path: noRoute},
	}
	for i := range all {
		rt := &all[i]
		rt.endpoints = s.metrics.endpoints(rt.path)
		if prefix, name, named := strings.Cut(rt.path, "{"); named {
			rt.prefix, rt.hasKey = prefix, name == "key}"
			s.router.PathPrefix(prefix).Handler(rt)
		} else if rt.methods != nil {
			s.router.Path(rt.path).Handler(rt)
		}
	}
	return all
}

// noRoute is in place of a path that there is not.
const noRoute = "none"

// route returns the route of a request, the last one where there is none. A path has to
// stand in the request as it does in the route, without percent-encoding.
func (s *Server) route(r *http.Request) *route {
	if strings.HasPrefix(cmp.Or(r.URL.RawPath, r.URL.Path), keyPrefix) {
		return &s.routes[0]
	}
	var match mux.RouteMatch
	if s.router.Match(r, &match) {
		if rt, ok := match.Handler.(*route); ok {
			return rt
		}
	}
	return s.noRoute()
}

// ServeHTTP is what the router asks for. Server.serve calls the handlers.
func (*route) ServeHTTP(http.ResponseWriter, *http.Request) {}

func (s *Server) noRoute() *route { return &s.routes[len(s.routes)-1] }

// allow returns the value of an Allow header.
func (m methods) allow() []string {
	var names []string
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	return []string{strings.Join(names, ", ")}
}
