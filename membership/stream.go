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
	// maxStreams is how many streams others may have open at once. Each lasts for two
	// Timing.Stream at most.
	maxStreams = 512
	// maxHeld is how many bytes of their messages are held at once. A push/pull of 100
	// nodes takes 30 KB, so that all of them may come at the same time; of 1000 nodes,
	// who finds no room tries again.
	maxHeld = 16 << 20
	// heldStep is for how many bytes of a message there is room before as many have come. The
	// first of them do not count: strangers, who are known only when all has come, could keep
	// nodes out otherwise. A push/pull of 50 nodes needs no more.
	heldStep = 16 << 10
)

// stream is a connection with one message in each direction, as memberlist has them.
// Each begins with a stamp and the length of the message (4 bytes, big endian). It is
// read by one goroutine and written by one, as memberlist does.
type stream struct {
	net.Conn
	t          *transport
	addr, name string      // name is that of the node dialed, where it is known
	stop       func() bool // nil where it was accepted
	began      bool        // the stamp was written

	received bool // the message was read, or err says why not
	message  bytes.Reader
	err      error

	held int64 // of t.room
}

// Write implements net.Conn.
func (s *stream) Write(body []byte) (int, error) {
	own, key := s.t.gate.own(), &s.t.keys.all()[0]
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

// Read implements net.Conn. Its error is ErrForeign on a stream from another
// cluster, and ErrKey on one from a node of another key. Nothing is read before the whole
// message has come and was found to be one.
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
		s.t.gate.barred(s.addr, dialed)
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
	if err := s.t.gate.judge(&theirs, s.addr, dialed); err != nil {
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

// refuse tells the other side whom it has met. memberlist hangs up without a word, and the
// other side would not know why. It loses nothing but that when this fails.
func (s *stream) refuse(why error) error {
	_, _ = s.Write(nil)
	return why
}

// errBusy is what a stream ends with for whose message there is no room.
var errBusy = errors.New("too many concurrent gossip streams")

// body reads the message. Its length is only a claim: room is made as it comes.
func (s *stream) body() ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(s.Conn, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxMessage {
		return nil, fmt.Errorf("a message of %d bytes, at most %d: %w", size, maxMessage, errOdd)
	}
	var body []byte
	for from := 0; from < int(size); from = len(body) {
		step := min(int(size)-from, max(heldStep, from))
		if from > 0 {
			if !s.t.room.TryAcquire(int64(step)) {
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

// Close implements net.Conn. It is called by who reads, or where nobody does.
func (s *stream) Close() error {
	s.t.room.Release(s.held)
	s.held = 0
	if s.stop != nil {
		s.stop()
	} else {
		s.t.callers.Leave(s.Conn)
	}
	return s.Conn.Close()
}
