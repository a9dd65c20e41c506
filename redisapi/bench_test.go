package redisapi

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// idleNode answers every operation with success and does nothing.
type idleNode struct {
	Node
	replies [maxOps]node.Reply
}

func (n *idleNode) Do(context.Context, *kv.Op, []byte) node.Reply     { return node.Reply{} }
func (n *idleNode) DoAll(_ context.Context, ops []kv.Op) []node.Reply { return n.replies[:len(ops)] }

// replay is a connection whose client sends one pipeline after another.
type replay struct {
	net.Conn
	pipeline string
	left     int
}

func (r *replay) Read(p []byte) (int, error) {
	r.left--
	if r.left < 0 {
		return 0, io.EOF
	}
	return copy(p, r.pipeline), nil
}

func (r *replay) Write(p []byte) (int, error) { return len(p), nil }
func (r *replay) Accept() (net.Conn, error)   { return r, nil }
func (r *replay) Addr() net.Addr              { return nil }

// BenchmarkCommand measures the cost of a command in this layer, without network or node.
func BenchmarkCommand(b *testing.B) {
	for name, format := range map[string]string{
		"GET": "*2\r\n$3\r\nGET\r\n$16\r\n%016d\r\n", "SET": "*3\r\n$3\r\nSET\r\n$16\r\n%016d\r\n$1\r\nv\r\n",
	} {
		for _, depth := range []int{1, 16} {
			b.Run(fmt.Sprintf("%s/pipeline=%d", name, depth), func(b *testing.B) {
				r := &replay{left: b.N / depth}
				r.Conn, _ = net.Pipe()
				for i := range depth {
					r.pipeline += fmt.Sprintf(format, i)
				}
				accepted, _ := httpconn.Listener{Listener: r}.Accept()
				b.ReportAllocs()
				New(Config{}, &idleNode{}, hclog.NewNullLogger()).newConn(b.Context(), accepted.(*httpconn.Conn)).serve()
			})
		}
	}
}
