package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/nettest"
)

// connect returns a network with hosts a and b, and a connection from a to b.
func connect(t *testing.T) (n *Network, a, b *Host, client, server net.Conn) {
	t.Helper()
	n = New(1)
	a = n.Host("a")
	b = n.Host("b")
	l := listen(t, b, 1)
	client, err := a.Dial(t.Context(), "b:1")
	if err != nil {
		t.Fatal(err)
	}
	server, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return n, a, b, client, server
}

func TestConnImplementsNetConn(t *testing.T) {
	t.Parallel()
	SkipWhileListing(t) // nettest uses the real clock
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		_, a, b, c1, c2 := connect(t)
		stop := func() {
			a.Crash()
			b.Crash()
		}
		return c1, c2, stop, nil
	})
}

// read returns up to 16 bytes that arrive within a second.
func read(c net.Conn) (string, error) {
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	b := make([]byte, 16)
	n, err := c.Read(b)
	return string(b[:n]), err
}

func write(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
}

func wantRead(t *testing.T, c net.Conn, want string, wantErr error) {
	t.Helper()
	if got, err := read(c); got != want || !errors.Is(err, wantErr) {
		t.Errorf("read %q, %v; want %q, %v", got, err, want, wantErr)
	}
}

func TestStalledBytesArriveAfterHeal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, a, _, client, server := connect(t)
		n.Cut("a", "b", Stall)
		write(t, client, "one")
		wantRead(t, server, "", os.ErrDeadlineExceeded)
		write(t, server, "back") // The other direction still works.
		wantRead(t, client, "back", nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.Dial(ctx, "b:1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("dial over a cut: %v", err)
		}
		n.Heal()
		wantRead(t, server, "one", nil)
	})
}

func TestStalledWriterFillsTheWindow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _, _, client, server := connect(t)
		n.Cut("a", "b", Stall)
		_ = client.SetWriteDeadline(time.Now().Add(time.Second))
		if wrote, err := client.Write(make([]byte, 2*defaultWindow)); wrote != defaultWindow || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d, %v", wrote, err)
		}
		n.Heal()
		if got, err := io.ReadFull(server, make([]byte, defaultWindow)); err != nil {
			t.Errorf("read %d, %v", got, err)
		}
	})
}

func TestBreakResetsAndRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, a, _, client, server := connect(t)
		n.Cut("b", "a", Break)
		wantRead(t, server, "", syscall.ECONNRESET)
		if _, err := client.Write([]byte("x")); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("write: %v", err)
		}
		if _, err := a.Dial(t.Context(), "b:1"); !errors.Is(err, syscall.EHOSTUNREACH) {
			t.Errorf("dial: %v", err)
		}
		n.Heal()
		if _, err := a.Dial(t.Context(), "b:1"); err != nil {
			t.Errorf("dial after healing: %v", err)
		}
	})
}

func TestCutHidesACrashUntilHeal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, a, b, client, _ := connect(t)
		n.Cut("b", "a", Stall)
		b.Crash()
		wantRead(t, client, "", os.ErrDeadlineExceeded)
		n.Heal()
		wantRead(t, client, "", syscall.ECONNRESET)
		if _, err := a.Dial(t.Context(), "b:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial: %v", err)
		}
		if _, err := b.Dial(t.Context(), "a:1"); !errors.Is(err, ErrCrashed) {
			t.Errorf("dial from a crashed host: %v", err)
		}
	})
}

func TestPausedHostIsSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, a, _, client, server := connect(t)
		n.Pause("b")
		write(t, client, "one")
		begun := time.Now()
		time.AfterFunc(time.Minute, func() { n.Resume("b") })
		if _, err := a.Dial(t.Context(), "b:1"); err != nil {
			t.Errorf("dial a paused host: %v", err) // Its kernel answers.
		}
		if got, err := read(server); err == nil || time.Since(begun) < time.Minute {
			t.Errorf("a paused host read %q, %v after %v", got, err, time.Since(begun))
		}
		wantRead(t, server, "one", nil)
		write(t, server, "before")
		n.Pause("b")
		write(t, server, "after")
		_ = server.Close() // A timer of the paused process may do this.
		wantRead(t, client, "before", nil)
		wantRead(t, client, "", os.ErrDeadlineExceeded)
		n.Resume("b")
		wantRead(t, client, "after", nil)
		wantRead(t, client, "", io.EOF)
	})
}

func TestBytesArriveInOrderDespiteJitterAndLoss(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			n, _, _, client, server := connect(t)
			random := rand.New(rand.NewPCG(seed, 0))
			n.Transit("a", "b", Transit{Delay: time.Second, Jitter: time.Second, Loss: 0.05})
			sent := make([]byte, 1<<20)
			for i := range sent {
				sent[i] = byte(random.Uint32())
			}
			begun := time.Now()
			go func() {
				for at := 0; at < len(sent); {
					next := min(len(sent), at+1+random.IntN(64<<10))
					if _, err := client.Write(sent[at:next]); err != nil {
						t.Errorf("seed %d: %v", seed, err)
						break
					}
					at = next
				}
				_ = client.Close()
			}()
			got, err := io.ReadAll(server)
			if err != nil || !bytes.Equal(got, sent) || time.Since(begun) < time.Second {
				t.Errorf("seed %d: %d bytes of %d, %v, in %v", seed, len(got), len(sent), err, time.Since(begun))
			}
		})
	}
}

func TestTotalLossBreaksTheConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, a, _, client, server := connect(t)
		n.TransitAll(Transit{Loss: 1})
		write(t, client, "x")
		_ = server.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := server.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("read: %v", err)
		}
		if _, err := a.Dial(t.Context(), "b:1"); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("dial: %v", err)
		}
	})
}
