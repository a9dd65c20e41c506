package nodehttp

import (
	"context"
	"net"
	"net/http/httptrace"
	"net/netip"
	"sync/atomic"
	"time"
)

// minSilence is how long an address must have kept requests waiting to be avoided. A shorter deadline also expires
// at a healthy node.
const minSilence = 250 * time.Millisecond

// Attempt tells a Failover how one request has fared. The methods of a nil Attempt do nothing.
type Attempt struct {
	failover *Failover
	hostPort string
	began    time.Time
	answered bool

	dialed, used atomic.Pointer[netip.Addr]
}

// Trace returns the context for one request to hostPort.
func (f *Failover) Trace(ctx context.Context, hostPort string) (context.Context, *Attempt) {
	a := &Attempt{failover: f, hostPort: hostPort, began: time.Now()}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectDone: a.connectDone, GotConn: a.gotConn}), a
}

func (a *Attempt) connectDone(_, remote string, err error) {
	if err == nil {
		a.dialed.Store(new(ipOf(remote)))
	}
}

func (a *Attempt) gotConn(info httptrace.GotConnInfo) {
	if remote, isTCP := info.Conn.RemoteAddr().(*net.TCPAddr); isTCP {
		a.used.Store(new(remote.AddrPort().Addr().Unmap()))
	}
}

// address identifies one node of a name.
type address struct {
	hostPort string
	ip       netip.Addr
}

// address returns where the request has gone, if anywhere. A TLS handshake can hang before it has a connection.
func (a *Attempt) address() (_ address, ok bool) {
	if a == nil {
		return address{}, false
	}
	ip := a.used.Load()
	if ip == nil {
		ip = a.dialed.Load()
	}
	if ip == nil {
		return address{}, false
	}
	return address{a.hostPort, *ip}, true
}

// Answered records that the response has begun.
func (a *Attempt) Answered() {
	if at, ok := a.address(); ok {
		a.answered = true
		a.failover.waitedSince.Delete(at)
	}
}

// TimedOut records that the request's time has run out. It avoids the address if that has been silent for long enough.
func (a *Attempt) TimedOut() {
	at, ok := a.address()
	if !ok || a.answered {
		return
	}
	since, _ := a.failover.waitedSince.LoadOrStore(at, a.began)
	if time.Since(since.(time.Time)) >= minSilence {
		a.Avoid()
	}
}

// Avoid makes later requests prefer the name's other addresses.
func (a *Attempt) Avoid() {
	at, ok := a.address()
	if !ok {
		return
	}
	a.failover.waitedSince.Delete(at)
	hasOthers := a.failover.avoid(at.hostPort, at.ip)
	if hasOthers {
		a.failover.closeIdle()
	}
}
