package membership

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// Messages as memberlist builds them.
type (
	pushPullHeader struct {
		Nodes, UserStateLen int
		Join                bool
	}
	nodeState struct {
		Name        string
		Addr        []byte
		Port        uint16
		Meta        []byte
		Incarnation uint32
		State       memberlist.NodeStateType
		Vsn         []uint8
	}
)

func encoded(t *testing.T, kind byte, parts ...any) []byte {
	t.Helper()
	out := bytes.NewBuffer([]byte{kind})
	for _, part := range parts {
		if err := codec.NewEncoder(out, new(codec.MsgpackHandle)).Encode(part); err != nil {
			t.Fatal(err)
		}
	}
	return out.Bytes()
}

// rings returns a keyring without a key, and one with a key.
func rings() map[string]*Keyring {
	return map[string]*Keyring{"open": ringOf(), "with a key": ringOf(7)}
}

func TestInspectorRejectsMalformedAndUnsupportedMessages(t *testing.T) {
	t.Parallel()
	one := nodeState{Name: "b", Addr: []byte{127, 0, 0, 1}, Vsn: make([]uint8, 6)}
	compound := func(part string) []byte { return []byte("\x07\x01\x00" + string(rune(len(part))) + part) }
	for _, c := range []struct {
		what   string
		packet bool
		body   []byte
		ok     bool
	}{
		{"one node", false, encoded(t, pushPullMsg, pushPullHeader{Nodes: 1}, one), true},
		{"a million nodes", false, encoded(t, pushPullMsg, pushPullHeader{Nodes: 1e6}, one), false},
		{"two nodes, one of them there", false, encoded(t, pushPullMsg, pushPullHeader{Nodes: 2}, one), false},
		{"20 MB of user state", false, encoded(t, pushPullMsg, pushPullHeader{Nodes: 1, UserStateLen: 20 << 20}, one), false},
		{"user message", false, encoded(t, userMsg, struct{ UserMsgLen int }{20 << 20}), false},
		{"compressed", false, []byte{compressMsg, 0}, false},
		{"nothing", false, nil, false},
		{"long error", false, append([]byte{errorMsg}, make([]byte, maxAnswer)...), false},
		{"ping", true, []byte{pingMsg, 0}, true},
		{"ping in a compound", true, compound("\x00\x00"), true},
		{"compressed", true, []byte{compressMsg, 0}, false},
		{"compressed in a compound", true, compound("\x09\x00"), false},
		{"compound in a compound", true, compound("\x07\x00"), false},
		{"compound cut short", true, []byte{compoundMsg, 2, 0, 0}, false},
		{"compressed behind a checksum", true, []byte{crcMsg, 0, 0, 0, 0, compressMsg}, false},
		{"nothing", true, nil, false},
	} {
		i := newInspector(func(string) {})
		look := i.message
		if c.packet {
			look = i.packet
		}
		err := look(c.body)
		if ok := err == nil; ok != c.ok || !ok && !errors.Is(err, errMalformed) {
			t.Errorf("inspecting %s (packet: %v) = %v; want success: %t, and otherwise errMalformed", c.what, c.packet, err, c.ok)
		}
	}
}

// Each request costs a goroutine, and an unauthenticated client can send them.
func TestIndirectProbeRequestsAreRateLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 100 // per second, and in one burst
		i := newInspector(func(string) {})
		for _, step := range []struct {
			pause time.Duration
			want  int
		}{
			{0, limit},
			{time.Second / 2, limit / 2},
			{time.Hour, limit},
		} {
			time.Sleep(step.pause)
			accepted := 0
			for range 2 * limit {
				err := i.packet([]byte{indirectPingMsg, 0})
				if err == nil {
					accepted++
				} else if !errors.Is(err, errMalformed) {
					t.Fatalf("packet = %v, want nil or errMalformed", err)
				}
			}
			if accepted != step.want {
				t.Errorf("after a pause of %v, %d of %d requests were accepted, want %d", step.pause, accepted, 2*limit, step.want)
			}
		}
	})
}

func TestStateSizeBoundsCoverTheSmallestAndLargestNode(t *testing.T) {
	t.Parallel()
	largest := len(encoded(t, 0, nodeState{
		Name: strings.Repeat("n", maxName), Addr: make([]byte, 16), Port: 65535, Meta: make([]byte, memberlist.MetaMaxSize),
		Incarnation: 1 << 31, Vsn: []uint8{1, 5, 2, 0, 0, 0},
	})) - 1
	smallest := len(encoded(t, 0, nodeState{Name: "n"})) - 1
	if largest > maxState || smallest < minState {
		t.Errorf("encoded node states take %d to %d bytes, want within %d to %d", smallest, largest, minState, maxState)
	}
}

// memberlist would allocate memory for all the claimed nodes, and wait for them.
func TestStreamThatClaimsTooManyNodesOrBytesIsClosed(t *testing.T) {
	t.Parallel()
	for name, ring := range rings() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newLab().start(t, "a", func(c *Config) { c.Keys, c.Timing.Stream = ring, time.Hour })
			conn := call(t, a, 0, encoded(t, pushPullMsg, pushPullHeader{Nodes: 1e6}))
			if staysOpen(t, conn) {
				t.Error("a stream that claims a million nodes stays open")
			}
			long := call(t, a, maxMessage+1, nil)
			if staysOpen(t, long) {
				t.Error("a stream that claims more than maxMessage stays open")
			}
		})
	}
}

// call opens a stream to a and sends a message that claims to have size bytes. If size is 0, it gives the real size.
func call(t *testing.T, a *testNode, size uint32, body []byte) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	key := a.cfg.Keys.all()[0]
	own := stamp{key: key.mark, boot: 1}
	sealed := key.seal(nil, body, &own)
	_, err = conn.Write(append(binary.BigEndian.AppendUint32(own.append(nil), cmp.Or(size, uint32(len(sealed)))), sealed...))
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// staysOpen reports whether the other side fails to close a connection.
func staysOpen(t *testing.T, conn net.Conn) bool {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	_, err := io.Copy(io.Discard, conn)
	timeout := net.Error(nil)
	return errors.As(err, &timeout) && timeout.Timeout()
}

func TestOldestSilentStreamsAreClosedToAdmitNewOnes(t *testing.T) {
	t.Parallel()
	const extra = 20
	lab := newLab()
	a := lab.start(t, "a", func(c *Config) { c.Timing.Stream = time.Hour })
	var silent []net.Conn
	for range maxStreams + extra {
		silent = append(silent, call(t, a, 10, nil))
	}
	for i, conn := range silent[:extra] {
		if staysOpen(t, conn) {
			t.Fatalf("connection %d of %d is still open", i, len(silent))
		}
	}
	b := lab.start(t, "b", seeds(a.Addr()))
	seeAll(t, a, b)
}

// Unauthenticated clients that use up the buffers must not lock nodes out.
func TestFullBuffersRefuseLongStreamsButNotJoins(t *testing.T) {
	t.Parallel()
	lab := newLab()
	a := lab.start(t, "a", func(c *Config) { c.Timing.Stream = time.Hour })
	if !a.net.buffers.TryAcquire(maxHeld) {
		t.Fatal("TryAcquire(maxHeld) failed, want all buffers of a new pool free")
	}
	b := lab.start(t, "b", seeds(a.Addr()))
	seeAll(t, a, b)
	long := call(t, a, maxMessage, make([]byte, 2*heldStep))
	if staysOpen(t, long) {
		t.Error("a long stream stays open although the buffers are full")
	}
}

func TestFullPoolAdmitsOnlyMembersAndKnownNodes(t *testing.T) {
	t.Parallel()
	a, err := New(Config{Name: "a", Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	facts, err := (&NodeMeta{Boot: 1}).encode()
	if err != nil {
		t.Fatal(err)
	}
	a.Keep([]string{"member"})
	for i := range maxNodes {
		name := "n" + strconv.Itoa(i)
		if err := (*delegate)(a).NotifyAlive(&memberlist.Node{Name: name, Meta: facts}); err != nil {
			t.Fatal(err)
		}
		a.table.markUp(Node{Name: name}, time.Now())
	}
	for name, want := range map[string]error{"n0": nil, "member": nil, "another": errCrowded} {
		if err := (*delegate)(a).NotifyAlive(&memberlist.Node{Name: name, Meta: facts}); !errors.Is(err, want) {
			t.Errorf("NotifyAlive(%s) = %v, want %v", name, err, want)
		}
	}
}

// FuzzMessages inspects arbitrary packets and streams. A message that reaches memberlist must not claim more data than
// it has.
func FuzzMessages(f *testing.F) {
	f.Add([]byte("\x07\x01\x00\x02\x00\x00"))
	f.Add([]byte("\x06\x83\xa5Nodes\x01\xacUserStateLen\x00\xa4Join\xc3" + strings.Repeat("x", minState)))
	f.Fuzz(func(t *testing.T, body []byte) {
		i := newInspector(func(string) {})
		if err := i.packet(body); err != nil && !errors.Is(err, errMalformed) {
			t.Errorf("packet = %v, want nil or errMalformed", err)
		}
		err := i.message(body)
		if err != nil && !errors.Is(err, errMalformed) {
			t.Errorf("message = %v, want nil or errMalformed", err)
		}
		if err != nil || body[0] != pushPullMsg {
			return
		}
		var claims pushPullHeader
		err = codec.NewDecoderBytes(body[1:], new(codec.MsgpackHandle)).Decode(&claims)
		if err != nil || claims.Nodes < 0 || claims.Nodes*minState > len(body) || claims.UserStateLen != 0 {
			t.Errorf("an accepted message of %d bytes decodes as %+v, %v; want a node count that fits, and no user state",
				len(body), claims, err)
		}
	})
}
