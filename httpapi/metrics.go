package httpapi

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics counts what the server does. No label ever holds a key.
type metrics struct {
	requests *prometheus.CounterVec   // by route, method and code
	seconds  *prometheus.HistogramVec // by route and method
	// stored and failed count the records of bulk loads.
	stored, failed prometheus.Counter
}

func newMetrics(registry *prometheus.Registry, software string, inFlight func() int64) *metrics {
	to := promauto.With(registry)
	to.NewGaugeVec(prometheus.GaugeOpts{
		Name: "thunderdb_build_info",
		Help: "Always 1; the label is the version of the software.",
	}, []string{"version"}).WithLabelValues(software).Set(1)
	to.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "thunderdb_http_requests_in_flight",
		Help: "HTTP requests in flight.",
	}, func() float64 { return float64(inFlight()) })
	records := to.NewCounterVec(prometheus.CounterOpts{
		Name: "thunderdb_bulk_records_total",
		Help: "Imported records by result: stored or failed.",
	}, []string{"result"})
	return &metrics{
		requests: to.NewCounterVec(prometheus.CounterOpts{
			Name: "thunderdb_http_requests_total",
			Help: "HTTP requests answered. Code 499 counts those that their clients cancelled.",
		}, []string{"route", "method", "code"}),
		seconds: to.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "thunderdb_http_request_duration_seconds",
			Help:    "Time from an HTTP request's headers to the end of its handler.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2.5, 14), // 50 µs to 7.5 s
		}, []string{"route", "method"}),
		stored: records.WithLabelValues("stored"), failed: records.WithLabelValues("failed"),
	}
}

// endpoint caches the metrics for one route and method.
type endpoint struct {
	metrics       *metrics
	route, method string
	// seconds and codes are set on first use, so that unused endpoints create no time series.
	seconds atomic.Pointer[prometheus.Observer]
	// codes caches the request counter for each status code below 600, at index (status/100)*codesPerClass +
	// status%100.
	codes [6 * codesPerClass]atomic.Pointer[prometheus.Counter]
}

// codesPerClass is the number of cached counters per status class, such as 400 to 431. Other codes are looked up
// each time.
const codesPerClass = 32

// endpointMethods lists the values of the method label. Any other method counts as "other", so that clients
// cannot create arbitrary labels.
var endpointMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete, "other",
}

// endpoints returns the endpoints of a route by method.
func (m *metrics) endpoints(route string) map[string]*endpoint {
	all := make(map[string]*endpoint)
	for _, method := range endpointMethods {
		all[method] = &endpoint{metrics: m, route: route, method: method}
	}
	return all
}

// pick returns the endpoint for a method, falling back to "other".
func pick(all map[string]*endpoint, method string) *endpoint {
	if e := all[method]; e != nil {
		return e
	}
	return all["other"]
}

// observe counts one request.
func (e *endpoint) observe(status int, took time.Duration) {
	e.counter(status).Inc()
	e.histogram().Observe(took.Seconds())
}

func (e *endpoint) histogram() prometheus.Observer {
	if o := e.seconds.Load(); o != nil {
		return *o
	}
	o := e.metrics.seconds.WithLabelValues(e.route, e.method)
	e.seconds.Store(&o)
	return o
}

func (e *endpoint) counter(status int) prometheus.Counter {
	class := status / 100
	rest := status % 100
	if class > 5 || rest >= codesPerClass {
		return e.metrics.requests.WithLabelValues(e.route, e.method, strconv.Itoa(status))
	}
	slot := &e.codes[class*codesPerClass+rest]
	if c := slot.Load(); c != nil {
		return *c
	}
	c := e.metrics.requests.WithLabelValues(e.route, e.method, strconv.Itoa(status))
	slot.Store(&c)
	return c
}
