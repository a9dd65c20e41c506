package tlsconn

import "time"

// Expiry returns when the certificate in use expires and when the first of its CAs does. It
// picks up rotated files like a new connection. Both times are zero for a nil TLS.
func (t *TLS) Expiry() (cert, ca time.Time) {
	if t == nil {
		return time.Time{}, time.Time{}
	}
	h := t.current()
	return h.cert.NotAfter, h.caExpiry
}
