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

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

func TestMetadataRoundTripsAndRejectsTruncation(t *testing.T) {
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
			t.Errorf("decodeFacts = %+v, %v; want %+v", got, err, f)
		}
		const tail = 8 + 3 + 3 + 3 // Storage, three zeros, three levels, the eviction policy, the value limit and the store
		for n := range buf {
			got, err := decodeFacts(buf[:n])
			switch {
			case n < len(buf)-tail && !errors.Is(err, errBadFacts):
				t.Errorf("%+v cut to %d bytes: %v, want errBadFacts", f, n, err)
			case n >= len(buf)-tail && !got.Obsolete:
				t.Errorf("%+v cut to %d bytes: %+v, %v; want an obsolete node", f, n, got, err)
			}
		}
	}
}

// The bytes are those that 0.2.0 and 0.6.0 sent. Such a node must be named, so its metadata is read.
func TestMetadataOfAnObsoleteReleaseIsRecognized(t *testing.T) {
	t.Parallel()
	const common = "\x01\x00\x00\x00\x00\x00\x00\x00\x03\x04\x02\x02\x01c\x03h:1\x03p:2\x01z\x02v1" +
		"\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00"
	want := NodeMeta{
		Cluster: "c", HTTP: "h:1", Peer: "p:2", Zone: "z", Software: "v1", Weight: 1, Boot: 3, Ring: 4, Member: true, Storage: 5, Obsolete: true,
	}
	if got, err := decodeFacts([]byte(common)); err != nil || got != want {
		t.Errorf("0.2.0: decodeFacts = %+v, %v; want %+v", got, err, want)
	}
	const withLevels = common + "\x03\x03\x03\x00\x10"
	want.Levels = Levels{Supported: 3, Required: 3, Enabled: 3}
	want.ValueMiB = 16
	if got, err := decodeFacts([]byte(withLevels)); err != nil || got != want {
		t.Errorf("0.6.0: decodeFacts = %+v, %v; want %+v", got, err, want)
	}
	want.Store = 3
	if buf, err := want.encode(); err != nil || string(buf) != withLevels+"\x03" {
		t.Errorf("encode = %x, %v; want what the last release reads", buf, err)
	}
}

func TestOnlyTheLastReleaseIsNotObsolete(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]bool{
		"0.7.0-dev+0d888a38bef5": true, "0.14.0-dev": true, "0.15.0-dev+b5460e4593a2": false, feature.CurrentRelease: false, "0.1.0": false,
	} {
		buf, err := (&NodeMeta{Software: version}).encode()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeFacts(buf); err != nil || got.Obsolete != want {
			t.Errorf("%s: decodeFacts = %+v, %v; want Obsolete: %t", version, got, err, want)
		}
	}
}

func TestBootIDsIncreaseEvenWithinOneSecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(*testing.T) {
		last := NewBoot()
		for range 100 {
			time.Sleep(time.Millisecond) // of the bubble's clock
			next := NewBoot()
			if next <= last {
				t.Fatalf("NewBoot = %d, want more than the previous %d", next, last)
			}
			last = next
		}
		if again := NewBoot(); again == last {
			t.Error("NewBoot returned the same ID twice at one instant")
		}
	})
}

// Metadata that New accepts must still fit later. If it is too long, the error names the field.
func TestMetadataReservesSpaceForAnyClusterAndRing(t *testing.T) {
	t.Parallel()
	f := NodeMeta{Boot: NewBoot(), HTTP: "h:1", Peer: "p:2", Zone: strings.Repeat("z", 512), Weight: 1}
	err := f.validate()
	if !errors.Is(err, ErrTooLong) || !strings.Contains(err.Error(), "zone of 512 bytes") {
		t.Fatalf("validate = %v, want ErrTooLong that names the zone", err)
	}
	for f.validate() != nil {
		f.Zone = f.Zone[1:]
	}
	if len(f.Zone) < 350 {
		t.Errorf("the longest valid zone has %d bytes, want at least 350", len(f.Zone))
	}
	p, err := New(Config{Name: "a", Listen: "127.0.0.1:0", Facts: f})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Update(func(f *NodeMeta) { f.Cluster, f.Ring = strings.Repeat("c", MaxCluster), math.MaxUint64 }); err != nil {
		t.Errorf("Update with the longest cluster and ring = %v, want nil", err)
	}
	f.Zone += "z"
	if _, err := New(Config{Name: "b", Listen: "127.0.0.1:0", Facts: f}); !errors.Is(err, ErrTooLong) {
		t.Errorf("New with a zone one byte too long = %v, want ErrTooLong", err)
	}
}

// Encoding it as JSON would change the text.
func TestMetadataWithInvalidUTF8IsRejected(t *testing.T) {
	t.Parallel()
	zurich := NodeMeta{Zone: "z\xfcrich"}
	buf, err := zurich.encode()
	if err != nil {
		t.Fatal(err)
	}
	if f, err := decodeFacts(buf); !errors.Is(err, errBadFacts) {
		t.Errorf("decodeFacts = %+v, %v; want errBadFacts", f, err)
	}
}

func TestPeersWithInvalidNamesAreRefused(t *testing.T) {
	t.Parallel()
	d := delegate{table: newTable()}
	d.self.Store(&localMeta{})
	meta, err := new(NodeMeta).encode()
	if err != nil {
		t.Fatal(err)
	}
	for name, fits := range map[string]bool{"n2": true, "b\r\nX: y": false, "\xff": false, "a/b": false, "": false} {
		if err := d.NotifyAlive(&memberlist.Node{Name: name, Meta: meta}); (err == nil) != fits {
			t.Errorf("NotifyAlive(%q) = %v; want success: %t", name, err, fits)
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
		got.Obsolete = facts.Obsolete // It is not encoded.
		if err != nil || got != facts {
			t.Errorf("a round trip of %+v = %+v, %v; want it unchanged", facts, got, err)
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
			t.Fatalf("cutStamp = %v, readStamp = %v; want both or neither to fail", err, serr)
		}
		if err != nil {
			return
		}
		if streamed != s || r.Len() != len(body) {
			t.Errorf("readStamp = %v with %d bytes left, want cutStamp's %v with %d", streamed, r.Len(), s, len(body))
		}
		if again := append(s.append(nil), body...); !bytes.Equal(again, packet) {
			t.Errorf("a round trip of %x = %x, want it unchanged", packet, again)
		}
	})
}

func TestMetadataOfAHeldNodeRoundTrips(t *testing.T) {
	t.Parallel()
	meta := NodeMeta{Levels: Levels{Supported: 3, Required: 2, Enabled: 2, Held: true}}
	buf, err := meta.encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeFacts(buf); err != nil || got != meta {
		t.Errorf("decodeFacts = %+v, %v; want %+v", got, err, meta)
	}
	if _, err := decodeFacts(buf[:len(buf)-1]); !errors.Is(err, errBadFacts) {
		t.Errorf("without the supported level: %v, want errBadFacts", err)
	}
}
