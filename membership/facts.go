package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
)

// ErrTooLong is returned for facts that do not fit into a gossip message.
var ErrTooLong = fmt.Errorf("node metadata exceeds %d bytes", memberlist.MetaMaxSize)

// errBadFacts is returned for bytes that are not the facts of a node.
var errBadFacts = errors.New("invalid node metadata")

// NodeMeta is what a node says of itself by gossip. All of it takes at most 512
// bytes, of which the strings get about 430.
type NodeMeta struct {
	// Cluster is the identity of the cluster; "" while the node has none. At
	// most 64 bytes.
	Cluster string
	// Boot is new at each start of the process: see NewBoot. Later starts have
	// larger ones.
	Boot uint64
	// HTTP and Peer are the host:port that others reach its listeners at.
	HTTP, Peer string
	// Ring is a ring version that it knows; 0 for none. In a large cluster, only a few members
	// keep it current.
	Ring uint64
	// Founding says that it may found a cluster and knows none yet.
	Founding bool
	// Member says that it is in the ring.
	Member bool
	// Leaving says that it is on its way out of the ring.
	Leaving bool
	// Lasts says that what it holds is there when its process has ended.
	Lasts bool
	// Store is the number of its kind of store. Releases up to 0.6.0 leave it 0.
	Store uint8
	// Weight is its share of the keys, relative to others.
	Weight int
	Zone   string
	// Software is the version of its binary.
	Software string
	// Storage is the identity of its store; 0 where a program says none.
	Storage uint64
	// Ack, Sync and Done are gossiped if set, but package topology leaves them zero.
	//
	// Deprecated: Use topology.State.Progress.
	Ack, Sync, Done uint64
	Levels          Levels
	// Eviction is the number of the node's eviction policy, or 0 if it never evicts.
	Eviction uint8
	// ValueMiB is the largest value that the node accepts, in MiB rounded down. Earlier releases leave it 0.
	ValueMiB uint8
	// Seedless says that the node has no seeds but itself. If it knows no cluster, it joins the one whose
	// members call it by its name and gossip address. Earlier releases leave it false.
	Seedless bool
}

// mayPersist reports whether the node can return with its data after its process has exited.
func (f *NodeMeta) mayPersist() bool { return storekind.Kind(f.Store).MayPersist(f.Lasts) }

// Levels are a node's feature levels, with Enabled <= Required <= Supported. All are 0 for
// release 5c5d0bd.
type Levels struct {
	Supported uint32 // the highest that its build implements
	Required  uint32 // it refuses peers that support less
	Enabled   uint32 // all members require it, so its features may be used
	// Held says that the node keeps the cluster from rising above Required. Releases up to 0.6.0 never set it, and
	// see a node that supports only Required.
	Held bool
}

// bootRandom is how many of the lower bits of a boot are random. The others
// last until 2109.
const bootRandom = 22

// NewBoot returns a number for NodeMeta.Boot, never 0: the time in milliseconds
// since 1970, and random bits, so that two nodes that start at the same time
// differ. Where the clocks of two machines differ, "later" is by these clocks.
func NewBoot() uint64 {
	return uint64(time.Now().UnixMilli())<<bootRandom | rand.Uint64N(1<<bootRandom)
}

// factsVersion begins the encoding. A later program may append fields without
// changing it: what follows the known ones is skipped.
const factsVersion = 1

// The bits of the encoding's flags.
const (
	flagFounding = 1 << iota
	flagMember
	flagLeaving
	flagLasts
	flagSeedless
	flagHeld
)

// encode returns f as: the format's version, boot (8 bytes, big endian), ring
// (uvarint), flags, weight (varint), and the strings cluster, http, peer, zone
// and software, each after its length (uvarint). What older programs do not
// know follows: storage (8 bytes, big endian), and ack, sync, done and the levels (uvarint).
// The error is ErrTooLong.
func (f *NodeMeta) encode() ([]byte, error) {
	if len(f.Cluster) > MaxCluster {
		return nil, fmt.Errorf("cluster ID of %d bytes, at most %d: %w", len(f.Cluster), MaxCluster, ErrTooLong)
	}
	var flags byte
	if f.Founding {
		flags |= flagFounding
	}
	if f.Member {
		flags |= flagMember
	}
	if f.Leaving {
		flags |= flagLeaving
	}
	if f.Lasts {
		flags |= flagLasts
	}
	if f.Seedless {
		flags |= flagSeedless
	}
	offered := f.Levels.Supported
	if f.Levels.Held {
		flags |= flagHeld
		offered = f.Levels.Required // This makes earlier releases respect the hold.
	}
	buf := []byte{factsVersion}
	buf = binary.BigEndian.AppendUint64(buf, f.Boot)
	buf = binary.AppendUvarint(buf, f.Ring)
	buf = append(buf, flags)
	buf = binary.AppendVarint(buf, int64(f.Weight))
	for _, s := range []string{f.Cluster, f.HTTP, f.Peer, f.Zone, f.Software} {
		buf = binary.AppendUvarint(buf, uint64(len(s)))
		buf = append(buf, s...)
	}
	buf = binary.BigEndian.AppendUint64(buf, f.Storage)
	for _, n := range []uint64{f.Ack, f.Sync, f.Done} {
		buf = binary.AppendUvarint(buf, n)
	}
	for _, level := range []uint32{offered, f.Levels.Required, f.Levels.Enabled} {
		buf = binary.AppendUvarint(buf, uint64(level))
	}
	buf = binary.AppendUvarint(buf, uint64(f.Eviction))
	buf = append(buf, f.ValueMiB, f.Store)
	if f.Levels.Held {
		buf = binary.AppendUvarint(buf, uint64(f.Levels.Supported))
	}
	if len(buf) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("%d bytes: %w", len(buf), ErrTooLong)
	}
	return buf, nil
}

// validate finds out whether f can still be encoded once the node belongs to a
// cluster, with whatever ring. The error is ErrTooLong, and names what is.
func (f NodeMeta) validate() error {
	if room := MaxCluster - len(f.Cluster); room > 0 {
		f.Cluster += strings.Repeat("x", room)
	}
	f.Ring = math.MaxUint64
	_, err := f.encode()
	if err == nil || len(f.Cluster) > MaxCluster {
		return err
	}
	what, longest := "zone", len(f.Zone)
	if len(f.HTTP) > longest {
		what, longest = "HTTP address", len(f.HTTP)
	}
	if len(f.Peer) > longest {
		what, longest = "peer address", len(f.Peer)
	}
	if len(f.Software) > longest {
		what, longest = "software version", len(f.Software)
	}
	return fmt.Errorf("%s of %d bytes: once in a cluster, %w", what, longest, err)
}

// decodeFacts is the inverse of encode. The error is errBadFacts.
func decodeFacts(buf []byte) (NodeMeta, error) {
	r := wire.Reader{Rest: buf}
	if version := r.Byte(); !r.Failed && version != factsVersion {
		return NodeMeta{}, fmt.Errorf("format %d: %w", version, errBadFacts)
	}
	var f NodeMeta
	f.Boot = r.Uint64()
	f.Ring = r.Uvarint()
	flags := r.Byte()
	f.Founding = flags&flagFounding != 0
	f.Member = flags&flagMember != 0
	f.Leaving = flags&flagLeaving != 0
	f.Lasts = flags&flagLasts != 0
	f.Seedless = flags&flagSeedless != 0
	weight := r.Varint()
	f.Weight = int(weight)
	for _, s := range []*string{&f.Cluster, &f.HTTP, &f.Peer, &f.Zone, &f.Software} {
		*s = string(r.Bytes())
		r.Failed = r.Failed || !utf8.ValidString(*s) // JSON would carry another text
	}
	if len(r.Rest) > 0 { // an older program ends here
		f.Storage = r.Uint64()
	}
	for _, n := range []*uint64{&f.Ack, &f.Sync, &f.Done} {
		if len(r.Rest) > 0 {
			*n = r.Uvarint()
		}
	}
	if len(r.Rest) > 0 { // release 5c5d0bd ends here
		f.Levels = Levels{Supported: uint32(r.Uvarint()), Required: uint32(r.Uvarint()), Enabled: uint32(r.Uvarint())}
		f.Eviction = uint8(r.Uvarint())
	}
	if len(r.Rest) > 0 { // release 85f0f7e ends here
		f.ValueMiB = r.Byte()
	}
	if len(r.Rest) > 0 { // release 0.6.0 ends here
		f.Store = r.Byte()
	}
	if flags&flagHeld != 0 && len(r.Rest) > 0 {
		f.Levels.Held = true
		f.Levels.Supported = uint32(r.Uvarint())
	}
	if r.Failed || weight < math.MinInt32 || weight > math.MaxInt32 || len(f.Cluster) > MaxCluster {
		return NodeMeta{}, fmt.Errorf("%d bytes: %w", len(buf), errBadFacts)
	}
	return f, nil
}
