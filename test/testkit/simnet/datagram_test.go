package simnet

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const (
	senderIP   = "10.0.0.1"
	receiverIP = "10.0.0.2"
)

// datagramPath is a socket that sends numbered datagrams to one that records them.
type datagramPath struct {
	t        *testing.T
	net      *Network
	from, to *DatagramSocket

	mu       sync.Mutex // guards received
	received []int
}

func newDatagramPath(t *testing.T) *datagramPath {
	p := &datagramPath{t: t, net: New(1)}
	p.from = p.open(senderIP)
	p.to = p.open(receiverIP)
	go p.record()
	return p
}

func (p *datagramPath) open(ip string) *DatagramSocket {
	s, err := p.net.Host(ip).ListenDatagrams(7946)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { s.Close() })
	return s
}

func (p *datagramPath) record() {
	buf := make([]byte, 16)
	for {
		n, from, err := p.to.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		number, err := strconv.Atoi(string(buf[:n]))
		if err != nil || from != p.from.Addr() {
			p.t.Errorf("received %q from %v", buf[:n], from)
		}
		p.mu.Lock()
		p.received = append(p.received, number)
		p.mu.Unlock()
	}
}

// send sends the numbers from 0 to count-1.
func (p *datagramPath) send(count int) {
	for i := range count {
		if _, err := p.from.WriteToUDPAddrPort([]byte(strconv.Itoa(i)), p.to.Addr()); err != nil {
			p.t.Fatal(err)
		}
	}
}

// after waits, and returns all numbers that have arrived.
func (p *datagramPath) after(d time.Duration) []int {
	time.Sleep(d)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.received)
}

func TestFaultsDropDatagramsForGood(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		inject      func(*Network)
		least, most int // of 100
	}{
		"no fault":          {func(*Network) {}, 100, 100},
		"stall":             {func(n *Network) { n.Cut(senderIP, receiverIP, Stall) }, 0, 0},
		"break":             {func(n *Network) { n.Cut(senderIP, receiverIP, Break) }, 0, 0},
		"cut the other way": {func(n *Network) { n.Cut(receiverIP, senderIP, Stall) }, 100, 100},
		"refused dials":     {func(n *Network) { n.RefuseDials(senderIP, receiverIP) }, 100, 100},
		"small MTU":         {func(n *Network) { n.LimitPackets(senderIP, receiverIP, 1) }, 10, 10},
		"packet loss":       {func(n *Network) { n.TransitAll(Transit{Loss: 0.5}) }, 30, 70},
		"datagram loss":     {func(n *Network) { n.LoseDatagrams(senderIP, receiverIP, 0.5) }, 30, 70},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newDatagramPath(t)
				tc.inject(p.net)
				p.send(100)
				p.net.Heal()
				arrived := len(p.after(time.Minute))
				if arrived < tc.least || arrived > tc.most {
					t.Errorf("%d datagrams arrived, want %d to %d", arrived, tc.least, tc.most)
				}
				p.net.TransitAll(Transit{})
				p.send(100)
				if more := len(p.after(time.Minute)) - arrived; more != 100 {
					t.Errorf("%d of 100 datagrams arrived after the fault", more)
				}
			})
		})
	}
}

func TestDatagramsAreDelayedAndReordered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newDatagramPath(t)
		p.net.TransitAll(Transit{Delay: time.Second, Jitter: time.Second})
		p.send(100)
		if early := p.after(time.Second - 1); len(early) > 0 {
			t.Errorf("%v arrived before the delay", early)
		}
		if got := p.after(time.Second); len(got) != 100 || slices.IsSorted(got) {
			t.Errorf("got %v, want all in another order", got)
		}
	})
}

func TestPauseHoldsAsManyDatagramsAsTheBuffer(t *testing.T) {
	t.Parallel()
	for _, paused := range []string{senderIP, receiverIP} {
		synctest.Test(t, func(t *testing.T) {
			p := newDatagramPath(t)
			p.net.Pause(paused)
			p.send(2 * socketBuffer)
			if got := p.after(time.Minute); len(got) > 0 {
				t.Errorf("%d datagrams arrived while %s was paused", len(got), paused)
			}
			p.net.Resume(paused)
			if got := p.after(0); len(got) != socketBuffer || !slices.IsSorted(got) {
				t.Errorf("after %s has resumed: %v", paused, got)
			}
		})
	}
}
