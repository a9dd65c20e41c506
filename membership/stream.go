package membership

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

const (
	// maxStreams is the maximum number of concurrent incoming streams. Each lasts at most 2 × Timing.Stream.
	maxStreams = 512
	// maxHeld limits the total bytes buffered for messages received on streams. In a pool of 100 nodes, a
	// push/pull takes 30 KB, so all nodes can send one at once. In a pool of 1000, some may be rejected and
	// must retry.
	maxHeld = 16 << 20
	// heldStep is the initial size of a message's buffer in bytes, enough for a push/pull of 50 nodes. It does
	// not count toward maxHeld. A sender is authenticated only after its whole message has arrived, so
	// unauthenticated senders could otherwise use up the limit and lock out real nodes.
	heldStep = 16 << 10
)

// stream is a gossip connection over TCP. memberlist sends one message in each direction, and stream prefixes
// it with a header (see stamp) and its length (4 bytes, big endian). It supports one reading and one writing
// goroutine, which is all that memberlist needs.
type stream struct {
	net.Conn
	t          *transport
	addr, name string      // the remote address, and the dialed node's name if known
	stop       func() bool // unregisters the close on shutdown; nil for an incoming connection
	began      bool        // whether the header has been written

	received bool // whether receive has run; its result is in message or err
	message  bytes.Reader
	err      error

	held int64 // bytes reserved from t.buffers
}

// Write implements net.Conn.
func (s *stream) Write(body []byte) (int, error) {
	own := s.t.gate.own()
	key := &s.t.keys.all()[0]
	own.key = key.mark
	// Nodes that are known already are dialed by name.
	dialsSeed := s.stop != nil && s.name == ""
	own.asks = dialsSeed && own.cluster == "" && s.t.gate.offersItself()
	sealed := key.seal(nil, body, &own)
	buf := make([]byte, 0, stampHead+MaxCluster+4+len(sealed))
	if !s.began {
		s.began = true
		buf = own.append(buf)
	}
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(sealed)))
	if _, err := s.Conn.Write(append(buf, sealed...)); err != nil {
		return 0, err
	}
	return len(body), nil
}

// Read implements net.Conn. It returns no data until the whole message has arrived and been validated. It fails
// with ErrForeign if the peer is in another cluster, and with ErrKey if the peer has a different gossip key.
func (s *stream) Read(buf []byte) (int, error) {
	if !s.received {
		s.received = true
		s.err = s.receive()
	}
	if s.err != nil {
		return 0, s.err
	}
	return s.message.Read(buf)
}

func (s *stream) receive() error {
	theirs, err := readStamp(s.Conn)
	if err != nil {
		s.diagnose(err)
		return err
	}
	dialed := s.stop != nil
	key := s.t.keys.find(theirs.key)
	if key == nil {
		s.record(contact{outcome: netdiag.OtherKey})
		s.t.gate.wrongKey(s.addr, dialed)
		return s.refuse(fmt.Errorf("%s: %w", s.addr, ErrKey))
	}
	body, err := s.body()
	if err == nil {
		body, err = key.open(body, &theirs)
	}
	if err != nil {
		s.t.gate.drop(s.addr, dialed, err)
		return err
	}
	if message, isCall := decodeCall(body); isCall && !dialed {
		return s.answerCall(&theirs, message)
	}
	s.t.gate.overheard(&theirs, body)
	s.record(contact{outcome: netdiag.Answered, stamp: theirs})
	if err := s.t.gate.checkCluster(&theirs, s.addr, dialed); err != nil {
		return s.refuse(err)
	}
	// An empty answer is a refusal. If the clusters agree and the keys differ, the other node does not know this one's key.
	if len(body) == 0 && key.mark != s.t.keys.all()[0].mark {
		s.record(contact{outcome: netdiag.OtherKey})
	}
	if s.name != "" {
		s.t.gate.heard(s.name)
	}
	if len(body) > 0 {
		err = s.t.inspector.message(body)
	}
	if err != nil {
		s.t.gate.drop(s.addr, dialed, err)
		return err
	}
	s.message.Reset(body)
	return nil
}

// record saves how a stream ended, if this node has opened it.
func (s *stream) record(result contact) {
	if s.stop != nil {
		s.t.contacts.set(s.addr, result)
	}
}

// refuse sends this node's header with an empty message, so that the peer can tell why it was rejected.
// memberlist would just close the connection. A write error is ignored, because only the explanation is lost.
func (s *stream) refuse(why error) error {
	_, _ = s.Write(nil)
	return why
}

// errBusy is the error for a stream that is dropped because maxStreams or maxHeld was reached.
var errBusy = errors.New("too many concurrent gossip streams")

// body reads a length-prefixed message. The length is untrusted, so the buffer grows only as data arrives.
func (s *stream) body() ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(s.Conn, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxMessage {
		return nil, fmt.Errorf("a message of %d bytes, at most %d: %w", size, maxMessage, errMalformed)
	}
	var body []byte
	for from := 0; from < int(size); from = len(body) {
		step := min(int(size)-from, max(heldStep, from))
		if from > 0 {
			if !s.t.buffers.TryAcquire(int64(step)) {
				return nil, errBusy
			}
			s.held += int64(step)
		}
		body = slices.Grow(body, step)[:from+step]
		if _, err := io.ReadFull(s.Conn, body[from:]); err != nil {
			return nil, err
		}
	}
	return body, nil
}

// Close implements net.Conn. It must not be called concurrently with Read.
func (s *stream) Close() error {
	s.t.buffers.Release(s.held)
	s.held = 0
	if s.stop != nil {
		s.stop()
	} else {
		s.t.callers.Leave(s.Conn)
	}
	return s.Conn.Close()
}
