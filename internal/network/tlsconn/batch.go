package tlsconn

import (
	"net"
	"sync"
)

const (
	// recordBytes is the most data in one TLS record (RFC 8446, section 5.1).
	recordBytes = 16 << 10
	// batchBytes is the most data whose records are sent together.
	batchBytes = 8 * recordBytes
	// batchOverhead is enough for the headers and tags of a batch's records.
	batchOverhead = 1 << 10
)

// batches holds the buffers of the batchers, so that an idle connection has none.
var batches = sync.Pool{New: func() any { return new([batchBytes + batchOverhead]byte) }}

// batcher is a connection below TLS that can send several records in one write. crypto/tls makes a system call
// for each record, which costs more than its encryption.
type batcher struct {
	net.Conn

	mu   sync.Mutex // guards held, and keeps the writes in order; a Read of TLS can write too
	held []byte     // the records of the current batch; nil between batches
}

// NetConn returns the TCP connection.
func (b *batcher) NetConn() net.Conn { return b.Conn }

// Write adds p to the current batch, or sends it if there is none.
func (b *batcher) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held == nil {
		return b.Conn.Write(p)
	}
	b.held = append(b.held, p...)
	return len(p), nil
}

// batch writes data to secure, the TLS connection above b, and sends the records together. Calls must not overlap.
func (b *batcher) batch(secure net.Conn, data []byte) error {
	buffer := batches.Get().(*[batchBytes + batchOverhead]byte)
	defer batches.Put(buffer)
	b.mu.Lock()
	b.held = buffer[:0]
	b.mu.Unlock()

	_, err := secure.Write(data)

	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		_, err = b.Conn.Write(b.held)
	}
	b.held = nil
	if err != nil {
		_ = b.Close() // TLS takes the records for sent, and cannot continue without them.
	}
	return err
}
