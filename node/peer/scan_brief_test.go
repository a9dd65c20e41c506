package peer

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// scannedPeer is a client, and a server that counts its scans. A page returns its request's From.
type scannedPeer struct {
	*Client
	t                *testing.T
	network          *pipes
	memory           *budget.Budget
	onLane, overHTTP atomic.Int32
	onScan           func(ctx context.Context, req ScanRequest) error // may be nil
}

// withScannedPeer runs a test in a bubble, after the lane has connected.
func withScannedPeer(t *testing.T, test func(*testing.T, *scannedPeer)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &scannedPeer{t: t, network: newPipes(), memory: budget.New(64 << 20)}
		t.Cleanup(serveOn(t, p.network, ServerConfig{Memory: Memory{Replica: p.memory}}, &fakeNode{scan: p.serve}, nil))
		p.Client = dialled(t, ClientConfig{Dial: p.network.dial}, "server:1")
		p.mustScan("connect")
		p.expect(1, 0)
		test(t, p)
	})
}

func (p *scannedPeer) serve(ctx context.Context, req ScanRequest) (ScanPage, error) {
	if req.Brief {
		p.onLane.Add(1)
	} else {
		p.overHTTP.Add(1)
	}
	if p.onScan == nil {
		return ScanPage{NextFrom: req.From}, nil
	}
	return ScanPage{NextFrom: req.From}, p.onScan(ctx, req)
}

func (p *scannedPeer) scan(from string) error {
	page, err := p.Scan(p.t.Context(), ScanRequest{From: []byte(from), Brief: true})
	if err == nil && string(page.NextFrom) != from {
		p.t.Errorf("the scan from %q got the page of %q", from, page.NextFrom)
	}
	return err
}

func (p *scannedPeer) mustScan(from string) {
	if err := p.scan(from); err != nil {
		p.t.Errorf("scan from %q: %v", from, err)
	}
}

// scanTogether runs scans at once, and returns how long they took.
func (p *scannedPeer) scanTogether(count int) time.Duration {
	began := time.Now()
	var scans sync.WaitGroup
	for i := range count {
		scans.Go(func() { p.mustScan(strconv.Itoa(i)) })
	}
	scans.Wait()
	return time.Since(began)
}

// expect checks the scans that the server has got since the last check.
func (p *scannedPeer) expect(onLane, overHTTP int32) {
	p.t.Helper()
	gotOnLane := p.onLane.Swap(0)
	gotOverHTTP := p.overHTTP.Swap(0)
	if gotOnLane != onLane || gotOverHTTP != overHTTP {
		p.t.Errorf("%d scans on the lane and %d over HTTP, want %d and %d", gotOnLane, gotOverHTTP, onLane, overHTTP)
	}
}

func TestOnlyBriefScansUseTheLane(t *testing.T) {
	withScannedPeer(t, func(t *testing.T, p *scannedPeer) {
		p.scanTogether(300)
		if _, err := p.Scan(t.Context(), ScanRequest{}); err != nil {
			t.Error(err)
		}
		p.expect(300, 1)
	})
}

func TestErrorOfABriefScanCostsNoSecondRequest(t *testing.T) {
	withScannedPeer(t, func(t *testing.T, p *scannedPeer) {
		for _, want := range []error{ErrStale, kv.ErrNoScan, ErrUnavailable} {
			p.onScan = func(context.Context, ScanRequest) error { return want }
			if err := p.scan("a"); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			p.expect(1, 0)
		}
	})
}

func TestLongScansRarelyTryTheLane(t *testing.T) {
	withScannedPeer(t, func(_ *testing.T, p *scannedPeer) {
		p.onScan = func(_ context.Context, req ScanRequest) error {
			if req.Brief && string(req.From) == "long" {
				return ErrNotBrief
			}
			return nil
		}
		p.mustScan("long")
		p.mustScan("short")
		p.expect(2, 1)
		for range 255 {
			p.mustScan("long")
		}
		p.expect(9, 255)
		p.mustScan("short")
		p.expect(1, 0)
	})
}

func TestBriefScansWaitForASlowDiskTogether(t *testing.T) {
	withScannedPeer(t, func(t *testing.T, p *scannedPeer) {
		const read = 5 * time.Millisecond
		p.onScan = func(ctx context.Context, _ ScanRequest) error {
			sleep.For(ctx, read)
			return nil
		}
		if took := p.scanTogether(16); took > 3*read {
			t.Errorf("16 scans of %v took %v", read, took)
		}
		p.expect(16, 0)
		if used := p.memory.Used(); used != 0 {
			t.Errorf("%d bytes are still reserved", used)
		}
	})
}

func TestHangingScanDelaysOthersOnlyOnce(t *testing.T) {
	withScannedPeer(t, func(t *testing.T, p *scannedPeer) {
		released := make(chan struct{})
		p.onScan = func(_ context.Context, req ScanRequest) error {
			if string(req.From) == "hangs" {
				<-released
			}
			return nil
		}
		var hanging sync.WaitGroup
		defer hanging.Wait()
		defer close(released)
		hanging.Go(func() { _ = p.scan("hangs") }) // Only the other scans matter.
		synctest.Wait()
		if took := p.scanTogether(5); took > timelimit.Of(scanLanePatience) {
			t.Errorf("the first scans took %v", took)
		}
		if took := p.scanTogether(5); took > 0 {
			t.Errorf("the next scans took %v", took)
		}
	})
}

func TestLaneDoesNotDoubleTheWaitForADeadPeer(t *testing.T) {
	withScannedPeer(t, func(t *testing.T, p *scannedPeer) {
		p.network.network.Cut("server", "client", simnet.Stall)
		defer p.network.network.Heal()
		began := time.Now()
		if err := p.scan("a"); !errors.Is(err, ErrUnavailable) {
			t.Errorf("got %v, want %v", err, ErrUnavailable)
		}
		if took := time.Since(began); took > p.cfg.Timeout+timelimit.Of(scanLanePatience) {
			t.Errorf("the scan took %v, and HTTP alone takes %v", took, p.cfg.Timeout)
		}
	})
}

func TestScansBeyondTheRoomOfAReplyAreDeferred(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		scan := func(ctx context.Context, _ ScanRequest) (ScanPage, error) {
			sleep.For(ctx, 10*scanAlone)
			return ScanPage{NextFrom: make([]byte, BriefBytes)}, nil
		}
		const helpers = 2
		s := NewServer(ServerConfig{Memory: Memory{Replica: budget.New(helpers * scanHelperMemory)}}, &fakeNode{scan: scan})
		ops := make([]kv.Op, 20)
		for i := range ops {
			ops[i].Key = encodeScanRequest(&ScanRequest{})
		}
		results := make([]kv.Result, len(ops))
		s.serveScans(t.Context(), ops, results, unbudgetedBytes)
		if got := served(results); got != 1+helpers {
			t.Errorf("%d pages are in memory, want %d", got, 1+helpers)
		}
	})
}
