package nodetest

import (
	"io"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// After an error, a restart policy would make the node join again.
func TestNodeThatHasLeftExitsCleanlyDespiteAnUnfinishedRequest(t *testing.T) {
	withMemoryNodes(t, 4, Options{}, func(o *operator) {
		conn, err := o.c.dialHTTP(o.t.Context(), "tcp", "n4:80")
		must(o.t, err)
		defer conn.Close()
		go io.Copy(io.Discard, conn)
		_, err = io.WriteString(conn, "POST /v1/bulk HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\nContent-Length: 100\r\n\r\n{")
		must(o.t, err)

		must(o.t, o.c.Node("n4").Leave(o.t.Context(), node.ChangeOptions{}))
		o.pass(time.Minute) // It fails the test if a node exits with an error.
		o.expectAllKeysOn(3)
	})
}
