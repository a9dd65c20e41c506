package client

import (
	"context"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// The states of a delivery.
const (
	untraced   int32 = iota // The transport has reported nothing, so it may have sent the write.
	connecting              // The write waits for a dial, a proxy's tunnel or a TLS handshake.
	connected               // The write may have been sent.
	withdrawn               // The write was not sent, and never will be.
)

// delivery tracks whether one attempt has had a connection. It is safe for concurrent use.
type delivery struct {
	state atomic.Int32
	began atomic.Int64 // when the attempt began or got its connection, in Unix nanoseconds
	hooks httptrace.ClientTrace
}

// trace returns the context for the HTTP request. A custom transport may ignore httptrace, so it is trusted only
// once it has reported that it is connecting.
func (d *delivery) trace(ctx context.Context, customTransport bool) context.Context {
	d.began.Store(time.Now().UnixNano())
	if customTransport {
		d.hooks.GetConn = func(string) { d.state.CompareAndSwap(untraced, connecting) }
	} else {
		d.state.Store(connecting)
	}
	d.hooks.GotConn = d.gotConn
	return httptrace.WithClientTrace(ctx, &d.hooks)
}

// gotConn runs before the transport writes to the connection.
func (d *delivery) gotConn(info httptrace.GotConnInfo) {
	d.began.Store(time.Now().UnixNano())
	d.state.CompareAndSwap(untraced, connected)
	d.state.CompareAndSwap(connecting, connected)
	if d.state.Load() == withdrawn {
		_ = info.Conn.Close() // Cancellation alone would not stop the transport from writing.
	}
}

// sentAt estimates when the write was sent.
func (d *delivery) sentAt() time.Time { return time.Unix(0, d.began.Load()) }

// isConnecting reports whether the attempt is known to wait for a connection.
func (d *delivery) isConnecting() bool { return d.state.Load() == connecting }

// withdraw reports whether the write is certainly unsent. If so, it can no longer be sent.
func (d *delivery) withdraw() bool {
	d.state.CompareAndSwap(connecting, withdrawn)
	return d.state.Load() == withdrawn
}
