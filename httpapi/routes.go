package httpapi

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
)

// keyPrefix is the path prefix of single-key requests, which are by far the most common. They bypass the router,
// which would cost about as much as serving them.
const keyPrefix = "/v1/kv/"

// bulkPath is the path for bulk loads.
const bulkPath = "/v1/bulk"

// handler serves a request, or returns an error for the client. If the response has already started, an error
// aborts the connection, so that the partial response does not look complete.
type handler func(w http.ResponseWriter, r *http.Request) error

// action is the handler for one method of a route, with the permission that it requires.
type action struct {
	needs  auth.Permission
	handle handler
	params []string // the query parameters that the handler reads: see checkParams
}

func read(needs auth.Permission, h handler, params ...string) action {
	return action{needs: needs, handle: h, params: params}
}

func write(needs auth.Permission, h handler, params ...string) action {
	return action{needs: needs, handle: h, params: params}
}

// methods maps a route's HTTP methods to their actions.
type methods map[string]action

func get(needs auth.Permission, h handler, params ...string) methods {
	return methods{http.MethodGet: read(needs, h, params...), http.MethodHead: read(needs, h, params...)}
}

// probe returns the methods of a health check route. They include OPTIONS, which HAProxy uses by default.
func probe(h handler, params ...string) methods {
	m := get(auth.Metrics, h, params...)
	m[http.MethodOptions] = m[http.MethodGet]
	return m
}

// isRead reports whether the handlers of a method change nothing.
func isRead(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

func post(needs auth.Permission, h handler, params ...string) methods {
	return methods{http.MethodPost: write(needs, h, params...)}
}

// route is a path and its handlers. A path that ends in a placeholder, such as {key}, matches by prefix.
type route struct {
	path       string
	methods    methods
	public     bool // No token is required.
	urgent     bool // The in-flight limit does not apply, so that monitoring works under overload.
	sameOrigin bool // Pages of other origins may not even read it, because that slows the node.
	checksKeys bool // The handlers, rather than checkRequest, check which keys the client may access.

	databases bool // The handlers accept ?db=.

	cors *corsPolicy // nil unless pages of other origins may use the route

	prefix    string // The path before the placeholder, or "" if there is no placeholder.
	hasKey    bool   // The placeholder is {key}.
	endpoints map[string]*endpoint
}

// newRoutes returns the routes of the API. pages is the policy of those that can be opened to other origins.
func (s *Server) newRoutes(registry *prometheus.Registry, pages *corsPolicy) []route {
	profiler := newProfiles(s)
	all := []route{
		{path: keyPrefix + "{key}", databases: true, cors: pages, methods: methods{
			http.MethodGet:    read(auth.Read, s.onKey(kv.Get, s.getKey), "db", "r", "w", "consistency"),
			http.MethodHead:   read(auth.Read, s.onKey(kv.Get, s.getKey), "db", "r", "w", "consistency"),
			http.MethodPut:    write(auth.Write, s.onKey(kv.Put, s.putKey), "db", "r", "w", "consistency", "ttl", "type"),
			http.MethodPatch:  write(auth.Write, s.onKey(kv.Update, s.patchKey), "db", "r", "w", "consistency", "ttl"),
			http.MethodDelete: write(auth.Write, s.onKey(kv.Delete, s.deleteKey), "db", "r", "w", "consistency", "ttl"),
		}},
		{path: "/v1/keys", checksKeys: true, databases: true, cors: pages, methods: methods{
			http.MethodGet: read(auth.Read, s.listKeys, listParams...), http.MethodHead: read(auth.Read, s.listKeys, listParams...),
			http.MethodDelete: write(auth.Write, s.deleteKeys, deletionParams...),
		}},
		{path: "/v1/batch", methods: post(auth.Read|auth.Write, s.batch, "r", "w", "consistency"), checksKeys: true, cors: pages},
		{path: "/v1/txn", methods: post(auth.Read|auth.Write, s.runTxn, "db", "r", "w", "consistency"), checksKeys: true, databases: true, cors: pages},
		{path: commandPath, methods: post(auth.Read|auth.Write, s.runCommand, "db", "r", "w", "consistency"), checksKeys: true, databases: true},
		{path: commandCheckPath, methods: post(auth.Read|auth.Write, s.runCommand, "db", "r", "w", "consistency", "dry_run"), checksKeys: true, databases: true},
		{path: bulkPath, methods: post(auth.Write, s.bulk, bulkParams...), checksKeys: true, databases: true},
		{path: bulkCheckPath, methods: post(auth.Write, s.bulk, append([]string{"dry_run"}, bulkParams...)...), checksKeys: true, databases: true},
		{path: "/v1/imports", checksKeys: true, methods: methods{
			http.MethodGet: read(auth.Read, s.listImports), http.MethodPost: write(auth.Write, s.recordImport),
		}},
		{path: "/v1/export", methods: methods{http.MethodGet: read(auth.Read, resetIfKilled(s.export), "prefix", "since", "versions")}, checksKeys: true},
		{path: watchPath, methods: methods{http.MethodGet: read(auth.Read, s.watchKeys, watchParams...)}, checksKeys: true, databases: true, cors: pages},
		{path: "/v1/explain/{key}", methods: get(auth.Read, s.explain, "db"), databases: true},
		{path: "/v1/cluster", methods: get(auth.Metrics, s.clusterStatus), urgent: true},
		{path: "/v1/cluster/leave", methods: post(auth.Admin, s.leaveCluster, ignoreSpaceParam)},
		{path: "/v1/cluster/recover", methods: post(auth.Admin, s.recoverCluster, "force")},
		{path: "/v1/cluster/forget/{name}", methods: post(auth.Admin, s.forgetMember, "force", ignoreSpaceParam)},
		{path: "/v1/cluster/replicas/{n}", methods: methods{
			http.MethodGet: read(auth.Metrics, s.planReplicas), http.MethodPost: write(auth.Admin, s.setReplicas, ignoreSpaceParam),
		}},
		{path: "/v1/cluster/layout/{name}", methods: methods{
			http.MethodGet: read(auth.Metrics, s.planLayout), http.MethodPost: write(auth.Admin, s.setLayout, ignoreSpaceParam),
		}},
		{path: "/v1/cluster/plan", methods: get(auth.Metrics, s.planChange, "leave", "forget", "force", "replicas", "layout", "nodes")},
		{path: "/v1/top", methods: get(auth.Read|auth.Admin, s.showTop, "limit"), checksKeys: true, urgent: true},
		{path: "/v1/slowlog", methods: get(auth.Read|auth.Admin, s.showSlowLog, "limit"), checksKeys: true, urgent: true},
		{path: "/v1/cluster/cancel", methods: post(auth.Admin, s.cancelRebalance)},
		{path: "/v1/ring", methods: get(auth.Metrics, s.ringTable)},
		{path: "/v1/whoami", methods: get(auth.Metrics, s.whoAmI)},
		{path: "/", methods: get(auth.Metrics, s.showConsole), public: true},
		{path: "/console/{file}", methods: get(auth.Metrics, s.showConsole), public: true},
		{path: "/v1/openapi.yaml", methods: get(auth.Metrics, s.describe), public: true},
		{path: "/livez", methods: probe(s.live), public: true, urgent: true},
		{path: "/readyz", methods: probe(s.ready, "r"), public: true, urgent: true},
		{path: "/startupz", methods: probe(s.started), public: true, urgent: true},
		{path: "/metrics", methods: get(auth.Metrics, serveMetrics(registry)), urgent: true},
		{path: profilePrefix, methods: methods{http.MethodGet: read(auth.Admin, profiler.index)}, urgent: true},
		{path: profilePrefix + "{profile}", urgent: true, sameOrigin: true, methods: methods{
			http.MethodGet: read(auth.Admin, profiler.serve, "seconds", "debug", "gc"),
		}},

		{path: "/get/{key}", methods: get(auth.Read, s.legacyGet, "r", "w", "consistency")},
		{path: "/put", methods: post(auth.Write, s.legacyPut, "r", "w", "consistency"), checksKeys: true},
		{path: "/delete/{key}", methods: methods{http.MethodDelete: write(auth.Write, s.legacyDelete, "r", "w", "consistency")}},
		{path: "/batch", methods: post(auth.Write, s.legacyBatch, "r", "w", "consistency"), checksKeys: true},
		{path: "/snapshot", methods: methods{http.MethodGet: read(auth.Read, resetIfKilled(s.legacySnapshot), "scope")}},
		{path: "/ping", methods: probe(s.legacyPing), urgent: true},

		{path: noRoute, cors: pages}, // A page can read the advice for a wrong path.
	}
	for i := range all {
		rt := &all[i]
		rt.endpoints = s.metrics.endpoints(rt.path)
		if prefix, name, named := strings.Cut(rt.path, "{"); named {
			rt.prefix = prefix
			rt.hasKey = name == "key}"
			s.router.PathPrefix(prefix).Handler(rt)
		} else if rt.methods != nil {
			s.router.Path(rt.path).Handler(rt)
		}
	}
	return all
}

// noRoute is the route label for requests that match no path.
const noRoute = "none"

// route returns a request's route, or s.noRoute() if none matches. The fixed part of a path must match literally,
// without percent-encoding.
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

// ServeHTTP exists only so that a route can be registered with the router. Server.serve calls the real handlers.
func (*route) ServeHTTP(http.ResponseWriter, *http.Request) {}

func (s *Server) noRoute() *route { return &s.routes[len(s.routes)-1] }

// allow returns the value of an Allow header.
func (m methods) allow() []string {
	return []string{strings.Join(slices.Sorted(maps.Keys(m)), ", ")}
}
