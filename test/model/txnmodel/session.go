package txnmodel

// frame goes from the origin, the first client's node, to an executor node. Its number is its
// index plus 1. A frame and its reply stay in the network, and arrive any number of times.
type frame struct {
	to, token  uint8
	op         uint8 // the request ID; the results of all lower IDs are acknowledged
	hasRequest bool
	reply      result
}

// stepOrigin sends a request, a retry or an acknowledgement to any executor, or takes a reply.
func (m *model) stepOrigin(s *state) {
	c := s.clients[0]
	_, hasRequest := m.op(s, 0)
	for i := range s.executors {
		x := &s.executors[i]
		if x.phase < idle || s.sent == m.Frames {
			continue
		}
		n := *s
		n.frames[s.sent] = frame{to: uint8(i), token: x.epoch, op: c.op, hasRequest: hasRequest}
		n.sent++
		text := "the origin sends an acknowledgement in frame %d to executor %d"
		if hasRequest {
			m.invoke(&n, 0, waiting)
			text = "the origin sends its request in frame %d to executor %d"
		}
		m.emit(&n, step{text, int(n.sent), i})
	}
	for j, f := range s.frames[:s.sent] {
		if !f.reply.valid || f.op != c.op {
			continue
		}
		// A no-write result is not logged, so it does not stop a later attempt from writing.
		if !f.reply.wrote && j+1 != int(s.sent) && m.Weakness != AcceptEarlierReply {
			continue
		}
		n := *s
		n.audit.toldNoWrite[0][c.op] = !f.reply.wrote
		m.complete(&n, 0, f.reply.values)
		m.emit(&n, step{"the origin takes the reply to frame %d from executor %d", j + 1, int(f.to)})
	}
}

// receive delivers any one frame to idle executor i.
func (m *model) receive(s *state, i int) {
	for j, f := range s.frames[:s.sent] {
		number := uint8(j + 1)
		wrongToken := f.token != s.executors[i].epoch && m.Weakness != NoSessionToken
		isOld := number <= s.executors[i].lastFrame && m.Weakness != NoFrameNumber
		if int(f.to) != i || wrongToken || isOld {
			continue
		}
		n := *s
		x := &n.executors[i]
		x.lastFrame = number
		clear(x.results[:f.op])
		switch {
		case !f.hasRequest:
		case x.results[f.op].valid:
			n.frames[j].reply = x.results[f.op]
		default:
			m.begin(&n, i, batch{op: f.op, frame: number})
		}
		m.emit(&n, step{"executor %d receives frame %d", i, j + 1})
	}
}

// logResults stores the result of the committing batch, and carries the unacknowledged ones.
func (m *model) logResults(s *state, x *executor, r result) {
	b := x.batch
	s.head.results = x.results
	if m.Weakness == ResultsNotCarried || m.Weakness == ResultsNotLogged {
		clear(s.head.results[:])
	}
	if b.frame == 0 {
		return
	}
	x.results[b.op] = r
	if m.Weakness != ResultsNotLogged {
		s.head.results[b.op] = r
	}
}
