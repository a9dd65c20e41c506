package peer

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// Every exchange between nodes starts as an HTTP/1.1 request. The path selects the operation, and the headers
// identify the sender and the intended receiver. A stream then upgrades from HTTP to binary frames.
const (
	pathStream   = "/v1/stream"
	pathAsk      = "/v1/ask/"
	pathScan     = "/v1/scan"
	pathIdentify = "/v1/identify"

	// protocol is the value of a stream's Upgrade header. Its version number changes with the frame format.
	protocol       = protocolFamily + "3"
	protocolFamily = "thunderdb-peer/"

	headerFrom    = "Thunderdb-From"    // the sender's name, URL-escaped; in requests and responses
	headerTo      = "Thunderdb-To"      // the intended receiver's name
	headerBoot    = "Thunderdb-Boot"    // the sender's boot ID
	headerCluster = "Thunderdb-Cluster" // the sender's cluster ID, or empty if unknown
	headerClock   = "Thunderdb-Clock"   // the sender's hybrid logical clock
	headerWall    = "Thunderdb-Wall"    // the sender's wall clock, in Unix milliseconds
	headerLane    = "Thunderdb-Lane"
	headerTimeout = "Thunderdb-Timeout" // milliseconds until the deadline

	headerStorage   = "Thunderdb-Storage"    // the sender's storage ID
	headerToStorage = "Thunderdb-To-Storage" // the intended receiver's storage ID, or 0 for any
)

// errVersion says that the peer speaks another version of the protocol.
var errVersion = errors.New("the peer speaks another version of the protocol, not " + protocol)

// identityDocument is the response body for pathIdentify.
type identityDocument struct {
	Name    string `json:"name"`
	Boot    uint64 `json:"boot,string"`
	Cluster string `json:"cluster"`
}

// problem is the body of an error response.
type problem struct {
	Code code   `json:"code"`
	Text string `json:"text"`
}

// setSenderHeaders adds this node's identity, feature level and clock readings to h.
func setSenderHeaders(h http.Header, self *Identity, clock *kv.Clock) {
	h.Set(headerFrom, url.QueryEscape(self.Name))
	h.Set(headerBoot, strconv.FormatUint(self.Boot, 10))
	h.Set(headerStorage, strconv.FormatUint(self.Storage(), 10))
	h.Set(headerCluster, url.QueryEscape(self.Cluster()))
	h.Set(headerLevel, strconv.FormatUint(uint64(self.Levels().Supported), 10))
	setClockHeaders(h, clock)
}

// setClockHeaders adds the readings of this node's hybrid logical clock and wall clock to h.
func setClockHeaders(h http.Header, clock *kv.Clock) {
	h.Set(headerClock, strconv.FormatUint(clock.Last(), 10))
	h.Set(headerWall, strconv.FormatInt(clock.Now(), 10))
}

// introduce sets the request headers that identify this node and the intended receiver.
func (c *Client) introduce(h http.Header) {
	h.Set(headerTo, url.QueryEscape(c.name))
	h.Set(headerToStorage, strconv.FormatUint(c.storage, 10))
	setSenderHeaders(h, &c.cfg.Self, c.cfg.Clock)
	addNote(h, &c.cfg.Self, c.storage)
}

// observe advances clock to a peer's HLC timestamp, unless the peer's wall clock is too far ahead.
func observe(clock *kv.Clock, theirs uint64, wall int64) {
	if !isAhead(wall, clock.Now()) {
		clock.Observe(theirs)
	}
}

// isAhead reports whether theirs is more than kv.MaxAhead later than ours. Both are in Unix milliseconds.
func isAhead(theirs, ours int64) bool { return theirs > ours+kv.MaxAhead.Milliseconds() }

// observeHeader advances clock to the HLC timestamp in h, unless the sender's wall clock is too far ahead. It
// ignores missing or invalid headers, because the sender may not be a ThunderDB node.
func observeHeader(h http.Header, clock *kv.Clock) {
	theirs, err := strconv.ParseUint(h.Get(headerClock), 10, 64)
	if err != nil {
		return
	}
	if wall, err := strconv.ParseInt(h.Get(headerWall), 10, 64); err == nil {
		observe(clock, theirs, wall)
	}
}

// storageOf returns the storage ID in the named header, or 0 if it is missing or invalid.
func storageOf(h http.Header, name string) uint64 {
	id, err := strconv.ParseUint(h.Get(name), 10, 64)
	if err != nil {
		return 0
	}
	return id
}

// sameStorage returns ErrForeign unless the actual storage ID is the expected one. An expected ID of 0 matches
// any.
func sameStorage(expected, actual uint64) error {
	if expected != 0 && expected != actual {
		return fmt.Errorf("%w: its storage identity is %016x, not %016x", ErrForeign, actual, expected)
	}
	return nil
}

// header returns the URL-unescaped value of the named header, or "" if it is missing or invalid.
func header(h http.Header, name string) string {
	v, err := url.QueryUnescape(h.Get(name))
	if err != nil {
		return ""
	}
	return v
}

// sameCluster returns ErrForeign if both cluster IDs are known and they differ.
func sameCluster(theirs, ours string) error {
	if theirs != "" && ours != "" && theirs != ours {
		return fmt.Errorf("%w: it belongs to %q, this one to %q", ErrForeign, theirs, ours)
	}
	return nil
}

// recognize checks the sender of a response, and then processes its witness note.
func (c *Client) recognize(h http.Header) error {
	if err := c.checkSender(h); err != nil {
		return err
	}
	return receiveNote(h, &c.cfg.Self)
}

// checkSender checks that a response comes from the expected node, store and cluster, and that the node's feature
// level is acceptable.
func (c *Client) checkSender(h http.Header) error {
	if name := header(h, headerFrom); c.name != "" && name != c.name {
		return fmt.Errorf("%w: %q answers at %s", ErrForeign, name, c.addr)
	}
	if err := sameStorage(c.storage, storageOf(h, headerStorage)); err != nil {
		return err
	}
	if err := sameCluster(header(h, headerCluster), c.cfg.Self.Cluster()); err != nil {
		return err
	}
	return c.cfg.Self.acceptsLevel(header(h, headerFrom), levelOf(h))
}

// connect dials the peer, and upgrades the connection to a stream for lane l.
func (c *Client) connect(l *lane, r role) (*stream, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.Handshake)
	defer cancel()
	conn, err := c.dial(ctx, c.addr)
	if err != nil {
		return nil, err
	}
	s := &stream{lane: l, role: r, conn: conn, w: stallWriter{conn: conn, stall: c.cfg.Stall}}
	if err := during(ctx, conn, func() error { return c.upgrade(s) }); err != nil {
		_ = conn.Close()
		return nil, err
	}
	s.lastReply = time.Now()
	s.end = s.lastReply.Add(maxAge - rand.N(maxAge/4)) // Jitter keeps nodes from all reconnecting at once.
	s.r = bufio.NewReaderSize(s, r.bufferSize())
	s.setAlarm(s.lastReply.Add(maxIdle))
	return s, nil
}

// upgrade switches a new connection from HTTP to the frame protocol.
func (c *Client) upgrade(s *stream) error {
	l := s.lane
	h := http.Header{"Connection": {"Upgrade"}, "Upgrade": {protocol}, headerLane: {strconv.Itoa(int(l.id))}}
	if l.id.onlyReads() && !l.bulk {
		h.Set(headerWithhold, "1")
	}
	if s.role == extraConn {
		h.Set(headerExtra, "1")
	}
	c.introduce(h)
	answer, err := c.get(s.conn, pathStream, h, http.StatusSwitchingProtocols)
	if err != nil {
		return err
	}
	if answer.Get("Upgrade") != protocol {
		return errVersion
	}
	if err := c.recognize(answer); err != nil {
		return err
	}
	observeHeader(answer, c.cfg.Clock) // Trust the clock only after checking the peer's identity.
	s.acceptsExtra = answer.Get(headerExtra) != ""
	return nil
}

// maxAnswerHead is the maximum size in bytes of a handshake response.
const maxAnswerHead = 64 << 10

// get sends a GET request on conn, which the caller must own, and returns the response headers. It fails unless
// the response has the given status and no body.
func (c *Client) get(conn net.Conn, path string, h http.Header, status int) (http.Header, error) {
	req, err := http.NewRequest(http.MethodGet, "http://"+c.addr+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = h
	var out bytes.Buffer
	if err := req.Write(&out); err != nil {
		return nil, err
	}
	if _, err := conn.Write(out.Bytes()); err != nil {
		return nil, err
	}
	r := bufio.NewReader(io.LimitReader(conn, maxAnswerHead))
	resp, err := http.ReadResponse(r, req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // The caller decides whether to close the connection.
	switch {
	case resp.StatusCode == http.StatusUpgradeRequired:
		return nil, fmt.Errorf("%w but %s", errVersion, resp.Header.Get("Upgrade"))
	case resp.StatusCode != status:
		return nil, refusal(resp)
	case r.Buffered() > 0:
		return nil, errUnexpected
	}
	return resp.Header, nil
}

// writeHead sends a response without a body on a hijacked connection, in one write.
func writeHead(w io.Writer, status int, h http.Header) error {
	var head bytes.Buffer
	fmt.Fprintf(&head, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	_ = h.Write(&head) // Writing to a bytes.Buffer never fails.
	head.WriteString("\r\n")
	_, err := w.Write(head.Bytes())
	return err
}

// refusal decodes the error in an HTTP error response.
func refusal(resp *http.Response) error {
	var p problem
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4*maxText))
	if err != nil || json.Unmarshal(body, &p) != nil || p.Code == codeOK {
		return fmt.Errorf("it answers %q", strings.TrimSpace(resp.Status))
	}
	return errorOf(p.Code, p.Text)
}
