package membership

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"
)

func TestFactsRoundTrip(t *testing.T) {
	t.Parallel()
	for _, f := range []NodeMeta{
		{},
		{Boot: math.MaxUint64, Ring: math.MaxUint64, Weight: math.MaxInt32},
		{Founding: true}, {Member: true}, {Leaving: true},
		{Cluster: "c", HTTP: "h:1", Peer: "p:2", Zone: "zone é", Software: "v1", Weight: -1, Boot: 3, Ring: 4},
		{Storage: math.MaxUint64}, {Eviction: 4}, {ValueMiB: 64}, {Store: 3}, {Levels: Levels{Supported: 3, Required: 2, Enabled: 1}},
	} {
		buf, err := f.encode()
		if err != nil {
			t.Fatal(err)
		}
		// A later version may append to it.
		got, err := decodeFacts(append(buf, "more"...))
		if err != nil || got != f {
			t.Errorf("decoded %+v, %v, want %+v", got, err, f)
		}
		levels := len(buf) - 6 // three levels, the eviction policy, the value limit and the store
		for n := range buf {
			if n == levels-3-8 || n >= levels-3 && n <= levels || n >= len(buf)-2 { // where older programs end
				continue
			}
			if _, err := decodeFacts(buf[:n]); !errors.Is(err, errBadFacts) {
				t.Errorf("%+v cut to %d bytes: %v, want errBadFacts", f, n, err)
			}
		}
	}
}

// What a program says that knows no storage identities: the bytes are what it
// sent, and do not change.
func TestFactsOfAnOlderProgram(t *testing.T) {
	t.Parallel()
	older := []byte("\x01\x00\x00\x00\x00\x00\x00\x00\x03\x04\x02\x02\x01c\x03h:1\x03p:2\x01z\x02v1")
	want := NodeMeta{Cluster: "c", HTTP: "h:1", Peer: "p:2", Zone: "z", Software: "v1", Weight: 1, Boot: 3, Ring: 4, Member: true}
	if got, err := decodeFacts(older); err != nil || got != want {
		t.Errorf("decoded %+v, %v, want %+v", got, err, want)
	}
	want.Storage = 5
	buf, err := want.encode()
	if err != nil || !bytes.HasPrefix(buf, older) {
		t.Errorf("%x, %v: an older program cannot read what does not begin with %x", buf, err, older)
	}
}

// Later starts have larger boots, also those of one second.
func TestBootsAreInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(*testing.T) {
		last := NewBoot()
		for range 100 {
			time.Sleep(time.Millisecond) // of the bubble's clock
			next := NewBoot()
			if next <= last {
				t.Fatalf("boot %d after %d", next, last)
			}
			last = next
		}
		if again := NewBoot(); again == last {
			t.Error("two starts at the same time have one boot")
		}
	})
}

// What New accepts fits for good, whatever cluster and ring come; what does not
// is named.
func TestFactsKeepRoomForTheCluster(t *testing.T) {
	t.Parallel()
	f := NodeMeta{Boot: NewBoot(), HTTP: "h:1", Peer: "p:2", Zone: strings.Repeat("z", 512), Weight: 1}
	err := f.validate()
	if !errors.Is(err, ErrTooLong) || !strings.Contains(err.Error(), "zone of 512 bytes") {
		t.Fatalf("%v, want ErrTooLong and the zone", err)
	}
	for f.validate() != nil {
		f.Zone = f.Zone[1:]
	}
	if len(f.Zone) < 350 {
		t.Errorf("no more than %d bytes of zone", len(f.Zone))
	}
	p, err := New(Config{Name: "a", Listen: "127.0.0.1:0", Facts: f})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Update(func(f *NodeMeta) { f.Cluster, f.Ring = strings.Repeat("c", MaxCluster), math.MaxUint64 }); err != nil {
		t.Error(err)
	}
	f.Zone += "z"
	if _, err := New(Config{Name: "b", Listen: "127.0.0.1:0", Facts: f}); !errors.Is(err, ErrTooLong) {
		t.Errorf("a zone that is a byte too long: %v", err)
	}
}

// What is not UTF-8 would be another text for who gets it as JSON.
func TestFactsThatAreNoText(t *testing.T) {
	t.Parallel()
	zurich := NodeMeta{Zone: "z\xfcrich"}
	buf, err := zurich.encode()
	if err != nil {
		t.Fatal(err)
	}
	if f, err := decodeFacts(buf); !errors.Is(err, errBadFacts) {
		t.Errorf("%+v, %v", f, err)
	}
}

// Nobody is let in whose name would not be allowed here.
func TestNamesOfOthers(t *testing.T) {
	t.Parallel()
	d := delegate{table: newTable()}
	d.self.Store(&localMeta{})
	meta, err := new(NodeMeta).encode()
	if err != nil {
		t.Fatal(err)
	}
	for name, fits := range map[string]bool{"n2": true, "b\r\nX: y": false, "\xff": false, "a/b": false, "": false} {
		if err := d.NotifyAlive(&memberlist.Node{Name: name, Meta: meta}); (err == nil) != fits {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func FuzzDecodeFacts(f *testing.F) {
	full := NodeMeta{Cluster: "c", HTTP: "h:1", Peer: "p:2", Zone: "z", Software: "v", Weight: 1, Boot: 3, Ring: 4, Member: true, Storage: 5}
	buf, err := full.encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(buf)
	f.Fuzz(func(t *testing.T, buf []byte) {
		facts, err := decodeFacts(buf)
		if err != nil {
			return
		}
		for _, text := range []string{facts.Cluster, facts.HTTP, facts.Peer, facts.Zone, facts.Software} {
			if !utf8.ValidString(text) {
				t.Errorf("%q is not UTF-8", text)
			}
		}
		again, err := facts.encode()
		if errors.Is(err, ErrTooLong) {
			return
		}
		got, err := decodeFacts(again)
		if err != nil || got != facts {
			t.Errorf("%+v became %+v, %v", facts, got, err)
		}
	})
}

func FuzzStamp(f *testing.F) {
	red, open := stamp{ringOf(7).all()[0].mark, 7, "red", false, true}, stamp{asks: true}
	f.Add(red.append(nil))
	f.Add(append(open.append(nil), "body"...))
	f.Fuzz(func(t *testing.T, packet []byte) {
		s, body, err := cutStamp(packet)
		r := bytes.NewReader(packet)
		streamed, serr := readStamp(r)
		if (err == nil) != (serr == nil) {
			t.Fatalf("packet: %v; stream: %v", err, serr)
		}
		if err != nil {
			return
		}
		if streamed != s || r.Len() != len(body) {
			t.Errorf("stream of %v with %d bytes, packet of %v with %d", streamed, r.Len(), s, len(body))
		}
		if again := append(s.append(nil), body...); !bytes.Equal(again, packet) {
			t.Errorf("%x became %x", packet, again)
		}
	})
}

func TestEarlierReleasesSeeAHeldLevelAsTheSupportedOne(t *testing.T) {
	t.Parallel()
	meta := NodeMeta{Levels: Levels{Supported: 3, Required: 2, Enabled: 2, Held: true}}
	buf, err := meta.encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeFacts(buf); err != nil || got != meta {
		t.Errorf("this release decodes %+v, %v", got.Levels, err)
	}
	const unread = 2 // Release 0.6.0 skips the kind of store and the supported level.
	got, err := decodeFacts(buf[:len(buf)-unread])
	if want := (Levels{Supported: 2, Required: 2, Enabled: 2}); err != nil || got.Levels != want {
		t.Errorf("got %+v, %v, want %+v", got.Levels, err, want)
	}
}
