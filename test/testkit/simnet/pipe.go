package simnet

import "time"

// defaultWindow stands for the socket buffers of two kernels.
const defaultWindow = 4 << 20

// SetWindow sets how many bytes may be in flight or unread in one direction of a connection before a write waits.
func (n *Network) SetWindow(bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.window = bytes
	n.notifyAll()
}

// pipe is a connection: two ends, and a stream for each direction.
type pipe struct {
	client, server     conn
	toServer, toClient stream
}

// stream is one direction of a pipe.
type stream struct {
	link        *link
	dialLink    *link // is the direction in which the connection was opened
	uplink      *uplink
	from        string
	queue       []packet
	queuedBytes int
	lastArrival time.Time
	wasReset    bool
	readerGone  bool // The receiving end is closed.
	changed     signal
}

// packet holds bytes that were written together.
type packet struct {
	data    []byte
	departs time.Time // is when it has left the uplink
	arrives time.Time
	eof     bool // It is the end of the stream.
	lost    bool // The connection breaks when it is due.
	held    bool // Its host was paused when it was written, so it leaves when the host resumes.
}

// newPipe returns a connection from a host to a listener.
func newPipe(from *Host, l *listener) *pipe {
	n := from.net
	to := l.host
	there := n.link(from.name, to.name)
	back := n.link(to.name, from.name)
	p := &pipe{
		toServer: stream{link: there, dialLink: there, uplink: n.uplink(from.name), from: from.name},
		toClient: stream{link: back, dialLink: there, uplink: n.uplink(to.name), from: to.name},
	}
	p.client = conn{pipe: p, net: n, host: from, port: from.ephemeralPort(), peer: &p.server, in: &p.toClient, out: &p.toServer}
	p.server = conn{pipe: p, net: n, host: to, port: l.port, peer: &p.client, in: &p.toServer, out: &p.toClient}
	return p
}

// dialed reports whether the host named from has opened the connection to the host named to.
func (p *pipe) dialed(from, to string) bool {
	return p.client.host.name == from && p.server.host.name == to
}

func (p *pipe) notify() {
	p.toServer.changed.notify()
	p.toClient.changed.notify()
}

// reset breaks the connection. An end behind a cut notices that only after the cut has healed.
func (p *pipe) reset() {
	p.toServer.wasReset = true
	p.toServer.discard()
	p.toClient.wasReset = true
	p.toClient.discard()
	p.notify()
}

// stalled reports whether a fault silently drops the stream's packets.
func (s *stream) stalled() bool { return s.link.cut == Stall || s.dialLink.stallsDials }

// discard drops the packets that have not been read.
func (s *stream) discard() {
	s.queue = nil
	s.queuedBytes = 0
}

// send decides when a packet arrives, and queues it.
func (s *stream) send(n *Network, now time.Time, p packet) {
	n.trace.Packet(s.from, p.data)
	delay, lost := n.drawDelivery(s.link)
	p.lost = lost
	p.held = n.paused[s.from]
	p.departs = s.uplink.send(now, len(p.data))
	p.arrives = p.departs.Add(delay)
	if p.arrives.Before(s.lastArrival) {
		p.arrives = s.lastArrival
	}
	s.lastArrival = p.arrives
	s.queue = append(s.queue, p)
	s.queuedBytes += len(p.data)
	s.changed.notify()
}
