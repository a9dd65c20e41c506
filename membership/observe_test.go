package membership

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// answering returns the address of a server that sends the same answer on each connection.
func answering(t *testing.T, answer string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				io.WriteString(conn, answer)
				io.Copy(io.Discard, conn)
			}()
		}
	}()
	return l.Addr().String()
}

func TestOutcomeOfDialingASeedIsReported(t *testing.T) {
	t.Parallel()
	for want, seed := range map[netdiag.Outcome]string{
		netdiag.HTTPPort:     answering(t, "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n"),
		netdiag.PeerPort:     answering(t, "HTTP/1.1 404 Not Found\r\nThunderdb-Boot: 7\r\nContent-Length: 0\r\n\r\n"),
		netdiag.TLSPort:      answering(t, "HTTP/1.1 400 This port requires TLS\r\nContent-Length: 0\r\n\r\n"),
		netdiag.RedisPort:    answering(t, "-ERR unknown command, with args\r\n"),
		netdiag.OtherService: answering(t, "SSH-2.0-OpenSSH_9.2p1 Debian\r\n"),
		netdiag.Silent:       answering(t, ""),
		netdiag.Refused:      "127.0.0.1:1",
		netdiag.Unresolved:   "nowhere",
	} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			n := newLab().start(t, "a", edits(seeds(seed), func(c *Config) {
				c.lookup = func(_ context.Context, host string) ([]netip.Addr, error) {
					ip, err := netip.ParseAddr(host)
					if err != nil {
						return nil, errors.New("no such host")
					}
					return []netip.Addr{ip}, nil
				}
			}))
			n.wait(t, "the seed to be "+string(want), func(v *View) bool {
				return len(v.Network().Seeds) == 1 && v.Network().Seeds[0].Outcome == want
			})
		})
	}
}

func TestASeedOfAnotherClusterIsReportedWhileItAnswers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		red := lab.start(t, "red", edits(member, of("red")))
		blue := lab.start(t, "blue", edits(member, of("blue"), seeds(red.Addr())))
		seedCluster := func(want string) func(*View) bool {
			return func(v *View) bool { return len(v.Network().Seeds) == 1 && v.Network().Seeds[0].Cluster == want }
		}
		blue.wait(t, "its seed to answer for red", seedCluster("red"))
		red.leave()
		blue.wait(t, "the report to end", seedCluster(""))
	})
}

func TestLostUDPIsReportedByItsTarget(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		var blocked atomic.Bool
		blocked.Store(true)
		quickFallback := func(c *Config) { c.Timing.ProbeTimeout = c.Timing.Probe / 10 }
		a := lab.start(t, "a", quickFallback)
		b := lab.start(t, "b", edits(seeds(a.Addr()), quickFallback, func(c *Config) {
			c.lose = func(_ string, packet bool) bool { return packet && blocked.Load() }
		}))
		a.wait(t, "b's UDP to count as lost", func(v *View) bool { return slices.Equal(v.Network().NoUDP, []string{"b"}) })
		if lost := b.View().Network().NoUDP; len(lost) > 0 {
			t.Errorf("b misses the UDP of %v, which arrives", lost)
		}
		blocked.Store(false)
		a.wait(t, "the report to end", func(v *View) bool { return len(v.Network().NoUDP) == 0 })
	})
}

func TestPacketsFromANodeThatIsDownShowAOneWayLink(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		var blocked atomic.Bool
		a := lab.start(t, "a", edits(member, func(c *Config) {
			c.lose = func(string, bool) bool { return blocked.Load() }
		}))
		// A connection needs both directions.
		b := lab.start(t, "b", edits(member, seeds(a.Addr()), func(c *Config) {
			c.lose = func(_ string, packet bool) bool { return !packet && blocked.Load() }
		}))
		seeAll(t, a, b)
		blocked.Store(true)
		a.wait(t, "the link from b to count as one-way", func(v *View) bool { return slices.Equal(v.Network().OneWay, []string{"b"}) })
		b.leave()
		a.wait(t, "the report to end", func(v *View) bool { return len(v.Network().OneWay) == 0 })
	})
}

func TestAdvertisePortIsAnnounced(t *testing.T) {
	t.Parallel()
	p, err := New(Config{Name: "a", Listen: "127.0.0.1:0", Advertise: "192.0.2.1", AdvertisePort: 17946})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if p.Addr() != "192.0.2.1:17946" || p.ListenAddr() == p.Addr() {
		t.Errorf("Addr = %s, ListenAddr = %s; want 192.0.2.1:17946 and a different address", p.Addr(), p.ListenAddr())
	}
}

func TestWrongPortIsIdentifiedOnThePoolsOwnNetwork(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		listener, socket, err := lab.network("127.0.0.2").Bind(netip.MustParseAddrPort("127.0.0.2:0"))
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		server := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: fast.Stream / 2}
		defer server.Close()
		go server.Serve(listener)
		a := lab.start(t, "a", func(c *Config) { c.Seeds = []string{listener.Addr().String()} })
		a.wait(t, "the diagnosis", func(v *View) bool {
			seeds := v.Network().Seeds
			return len(seeds) == 1 && seeds[0].Outcome == netdiag.HTTPPort
		})
	})
}
