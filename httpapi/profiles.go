package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/profile"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

const (
	profilePrefix     = "/debug/pprof/"
	maxProfileSeconds = 120
)

const profileIndex = `profile?seconds=30   CPU time
trace?seconds=1      an execution trace, for go tool trace
goroutine            all stacks; as text with debug=1 (grouped) or debug=2 (with waiting times)
heap                 memory in use; gc=true collects garbage first
allocs               all allocations since the start
`

// profiles serves Go's profiles. It neither calls the node nor waits for the memory budget, so that it works in any state.
type profiles struct {
	server *Server
	// turn is held while a goroutine dump is made and sent, because that can take tens of megabytes which nothing accounts for.
	turn *semaphore.Weighted
}

func newProfiles(s *Server) profiles { return profiles{server: s, turn: semaphore.NewWeighted(1)} }

// index serves GET /debug/pprof/.
func (p profiles) index(w http.ResponseWriter, _ *http.Request) error {
	w.Header()["Content-Type"] = valueText
	p.server.write(w, []byte(profileIndex))
	return nil
}

// serve serves GET /debug/pprof/{profile}. There is no cmdline, because arguments can hold a token.
func (p profiles) serve(w http.ResponseWriter, r *http.Request) error {
	switch name := strings.TrimPrefix(r.URL.Path, profilePrefix); name {
	case "profile":
		return p.record(w, r, profile.CPU, 30)
	case "trace":
		return p.record(w, r, profile.Trace, 1)
	case "goroutine":
		if err := p.turn.Acquire(r.Context(), 1); err != nil {
			return fmt.Errorf("wait for another goroutine dump: %w", err)
		}
		defer p.turn.Release(1)
		return p.snapshot(w, r, name, "debug")
	case "heap", "allocs":
		return p.snapshot(w, r, name, "debug", "gc")
	case "block", "mutex":
		return validate.Errorf(client.ErrNoRoute,
			"the %s profile is not recorded; get %strace, and run go tool trace -pprof=sync on it", name, profilePrefix)
	}
	return validate.Errorf(client.ErrNoRoute, "no such profile; GET %s lists them", profilePrefix)
}

// record sends a recording of the next seconds. A server that shuts down sends what it has recorded so far.
func (p profiles) record(w http.ResponseWriter, r *http.Request, recorder func(context.Context) ([]byte, error), defaultSeconds int) error {
	query, err := parseStrictQuery(r.URL, "seconds")
	if err != nil {
		return err
	}
	seconds, err := parseCount(query, "seconds", defaultSeconds, maxProfileSeconds)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Duration(seconds)*time.Second)
	defer cancel()
	defer context.AfterFunc(p.server.stopping, cancel)()
	data, err := recorder(ctx)
	if err := cmp.Or(revocationOf(r), err); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, err = p.server.newTimeoutWriter(w).Write(data)
	return err
}

// snapshot sends a profile that the runtime always keeps, and that takes the given parameters.
func (p profiles) snapshot(w http.ResponseWriter, r *http.Request, name string, params ...string) error {
	query, err := parseStrictQuery(r.URL, params...)
	if err != nil {
		return err
	}
	debug := slices.Index([]string{"0", "1", "2"}, cmp.Or(query.Get("debug"), "0"))
	if debug < 0 {
		return invalid("debug=%q: want 0, 1 or 2", query.Get("debug"))
	}
	collect, err := parseSwitch(query, "gc")
	if err != nil {
		return err
	}
	if collect {
		runtime.GC()
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if debug > 0 {
		w.Header()["Content-Type"] = valueText
	}
	return pprof.Lookup(name).WriteTo(p.server.newTimeoutWriter(w), debug)
}
