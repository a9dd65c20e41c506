package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/service/records"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/node"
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
	// Report, if not nil, is called from any goroutine for each record that is not stored.
	Report func(line int64, err error)
}

// SeedResult is the outcome of [Server.LoadOnce].
type SeedResult struct {
	Skipped              bool // the cluster has finished loading this content or another
	Read, Stored, Failed int64
}

// LoadOnce waits until the node is ready and imports a seed, unless the cluster has finished loading
// one. The nodes that have called it by then still load their own. So give each node at most one
// seed, and call LoadOnce before or together with [Server.Run], from another goroutine.
//
// It never replaces a key that a client has written, or restores one that a client has deleted.
// Failed records are counted and are not an error. After those, or after an interruption, a call with
// a corrected seed continues the load. The cluster's status warns of content that was not loaded.
func (s *Server) LoadOnce(ctx context.Context, seed Seed) (SeedResult, error) {
	file := &s.first.seeder.file
	file.Announce(datafile.PathFrom(ctx))
	id, err := seed.checksum()
	if err != nil {
		file.Fail(err)
		return SeedResult{}, err
	}
	file.Identify(id)
	for {
		if err := s.AwaitReady(ctx); err != nil {
			return SeedResult{}, err
		}
		if result, err := s.first.seeder.load(ctx, id, &seed); !errors.Is(err, errRestarted) {
			return result, err
		}
	}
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
	report := func(f node.Failure) {
		i.process.Service.Sizes.Note("data", f.Err)
		if seed.Report != nil && ctx.Err() == nil {
			seed.Report(f.Line, f.Err)
		}
	}
	var valid, invalid, passes int64
	reject := func(f node.Failure) {
		if passes == 1 {
			invalid++
			report(f)
		}
	}
	warn := func(text string) {
		if passes == 1 {
			i.Logger.Named("data").Warn("check the layout of the file", "warning", shorten.Text(text))
		}
	}
	read := func(add func(node.Record) error) error {
		in, err := seed.Open()
		if err != nil {
			return err
		}
		valid = 0
		passes++
		err = records.Read(i.process.Service, in, records.Options{Format: in.Format, Layout: in.Layout, Warn: warn}, func(rec node.Record) error {
			valid++
			return add(rec)
		}, reject)
		err = errors.Join(err, in.Close())
		if err == nil && invalid > 0 {
			return datafile.ErrInvalidLines
		}
		return err
	}
	done, err := i.process.Node.LoadOnce(ctx, node.Seed{ID: id, Read: read, Report: report})
	if err == nil {
		i.logSeedOutcome()
	}
	return SeedResult{Skipped: done.Skipped, Read: valid + invalid, Stored: done.Stored, Failed: done.Failed + invalid}, err
}

// logSeedOutcome warns of a file that needs attention.
func (i *instance) logSeedOutcome() {
	logger := i.Logger.Named("data")
	switch report := i.seeder.file.Report(); {
	case report == nil:
	case report.Outcome == datafile.Skipped:
		logger.Warn("the file was skipped, because the cluster already has its initial data; thunderdb status says what to do")
	default:
		logger.Warn("the initial data is not fully loaded; thunderdb status says what to do", "outcome", report.Outcome)
	}
}
