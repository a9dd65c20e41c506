package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/errclass"
)

// Records is a stream of records with its format.
type Records struct {
	io.ReadCloser
	Format client.Format
	Layout client.CSVLayout // applies to CSV only
}

// Seed is initial data for [Server.LoadOnce].
type Seed struct {
	// Open returns the records and their format. It is called several times, and must return the
	// same content each time.
	Open func() (Records, error)
	// Report, if not nil, is called from any goroutine for each record that is invalid or is not stored.
	Report func(line int64, err error)
}

// SeedResult is the outcome of [Server.LoadOnce].
type SeedResult struct {
	Skipped              bool // the cluster has its initial data from another load, or was created without any
	Read, Stored, Failed int64
}

// LoadOnce imports a seed as the initial data of a new cluster. Give each node at most one seed, and call LoadOnce before
// or together with [Server.Run], from another goroutine. No node of the cluster is ready or serves keys until the seeds of
// all nodes that have created it are loaded. LoadOnce returns then.
//
// A seed with an invalid record is refused before any of it is stored. So is that of a node which joins later, unless the
// cluster has loaded that content; the node then does not join. An older member skips it, and the status warns of that.
//
// LoadOnce waits out an outage, but fails if a record cannot be stored for another reason. After an error, stop the node,
// or call LoadOnce again. That repeats the load, also with a corrected seed.
func (s *Server) LoadOnce(ctx context.Context, seed Seed) (SeedResult, error) {
	file := &s.first.seeder.file
	file.Announce(datafile.PathFrom(ctx))
	result, err := s.loadOnce(ctx, &seed)
	if err != nil {
		file.Fail(err)
	}
	return result, err
}

func (s *Server) loadOnce(ctx context.Context, seed *Seed) (SeedResult, error) {
	id, err := seed.checksum()
	if err != nil {
		return SeedResult{}, datafile.Refusal{Reason: err}
	}
	seeder := s.first.seeder
	for {
		if err := s.await(ctx, seeder.hasInstance); err != nil {
			return SeedResult{}, err
		}
		result, err := seeder.load(ctx, id, seed)
		if errors.Is(err, errRestarted) {
			continue
		}
		if !isOutage(err) || !sleep.For(ctx, time.Second) {
			return result, err
		}
		s.first.Logger.Named("data").Warn("an outage has interrupted the load, which is repeated afterward", "error", shorten.Error(err))
	}
}

// isOutage reports whether a load has failed because nodes did not answer. Stopping this one too would not help.
func isOutage(err error) bool {
	_, isRefused := errors.AsType[datafile.Refusal](err)
	code, _ := errclass.Of(err, false)
	return !isRefused && slices.Contains([]error{client.ErrUnavailable, client.ErrTimeout, client.ErrOverloaded}, code.Err)
}

// checksum returns the ID under which the cluster stores the seed's mark, so it must never change.
func (s *Seed) checksum() (string, error) {
	in, err := s.Open()
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, in)
	return fmt.Sprintf("%s:%x", in.Format, sum.Sum(nil)), errors.Join(err, in.Close())
}

var errRestarted = errors.New("the node stopped during the load")

// seeder runs loads on whichever instance is current.
type seeder struct {
	file datafile.Tracker // shared by all instances

	mu       sync.RWMutex // held for reading by each load, so that the instance's shutdown waits for it
	instance *instance    // nil while none is running
	running  context.Context
}

// serve directs loads to an instance until ctx ends, which cancels them.
func (s *seeder) serve(ctx context.Context, i *instance) error {
	set := func(to *instance) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.instance = to
		s.running = ctx
	}
	set(i)
	<-ctx.Done()
	set(nil)
	return nil
}

func (s *seeder) hasInstance() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.instance != nil && s.running.Err() == nil
}

func (s *seeder) load(ctx context.Context, id string, seed *Seed) (SeedResult, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.instance == nil {
		return SeedResult{}, errRestarted
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.running, cancel)()
	result, err := s.instance.loadSeed(ctx, id, seed)
	if err != nil && s.running.Err() != nil {
		err = errRestarted
	}
	return result, err
}

func (i *instance) loadSeed(ctx context.Context, id string, seed *Seed) (SeedResult, error) {
	r := &seedReader{ctx: ctx, seed: seed, service: i.process.Service, logger: i.Logger.Named("data")}
	done, err := i.process.Node.LoadOnce(ctx, node.Seed{ID: id, Check: sync.OnceValues(r.check), Read: r.read, Report: r.report})
	if _, isMissing := i.seeder.file.Missing(); isMissing {
		r.logger.Warn("the cluster may lack keys of the file, and does not load it now; thunderdb status says what to do")
	}
	if done.Skipped {
		return SeedResult{Skipped: true}, err
	}
	return SeedResult{Read: r.records, Stored: done.Stored, Failed: done.Failed + r.invalid}, err
}
