package httpconn

import "net/http"

// netHTTPBuffer is the size of net/http's write buffer. A longer response takes at least two writes to the connection.
const netHTTPBuffer = 4 << 10

// WriteWhole writes the whole body of a response that has a Content-Length. If the body is at most half as long as
// scratch, which it overwrites, the response takes one system call. c may be nil.
func (c *Conn) WriteWhole(w http.ResponseWriter, body, scratch []byte) error {
	if c == nil || len(body) < netHTTPBuffer || len(body) > len(scratch)/2 {
		_, err := w.Write(body)
		return err
	}
	c.gathered = scratch[:0]
	_, err := w.Write(body)
	if err == nil {
		err = http.NewResponseController(w).Flush()
	}
	response := c.gathered
	c.gathered = nil
	if err != nil {
		return err
	}
	if _, err := c.Write(response); err != nil {
		_ = c.Conn.Close() // net/http has seen no error, and would use the connection again.
		return err
	}
	return nil
}
