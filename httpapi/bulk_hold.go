package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
)

// nginx stops forwarding a request body as soon as the response starts. So a half-duplex
// import gets no response until its whole body has arrived.

// maxHeld is the number of extra bytes that a half-duplex import may buffer, for either its request body or its
// delayed error lines.
const maxHeld = 1 << 20

// heldLines is the part of a response that waits for the end of the request body.
type heldLines struct {
	text    []byte
	omitted int // errors that did not fit
}

func (h *heldLines) add(line []byte) {
	if len(h.text)+len(line) >= maxHeld {
		h.omitted++
		return
	}
	h.text = append(append(h.text, line...), '\n')
}

// awaitBody delays the response until release is called. A small body is read ahead
// instead, so that all its errors can be listed.
func (a *bulkAnswer) awaitBody(in *timeoutReader, length int64) {
	if length < 0 || length > maxHeld {
		a.held = new(heldLines)
		return
	}
	body := make([]byte, length)
	n, err := io.ReadFull(in, body)
	in.body, in.failed = bytes.NewReader(body[:n]), err
}

// release writes the held lines and lets later ones through.
func (a *bulkAnswer) release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.held == nil {
		return
	}
	// a.out returns a write error again at the next write.
	_, _ = a.out.Write(a.held.text)
	if n := a.held.omitted; n > 0 {
		_ = json.NewEncoder(a.out).Encode(map[string]string{
			"error": fmt.Sprintf("%d more failed records are not listed; use thunderdb import to see them all", n),
		})
	}
	a.held = nil
}
