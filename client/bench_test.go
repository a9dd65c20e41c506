package client_test

import (
	"net/http"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// The allocations include those of the fake nodes.
func BenchmarkHealthyNodes(b *testing.B) {
	succeed := bare(http.StatusOK)
	c := newClient(b, client.Options{}, fakeNode(b, succeed), fakeNode(b, succeed))
	b.Run("Get", func(b *testing.B) {
		for b.Loop() {
			if _, err := c.Get(b.Context(), "user:42"); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("Put", func(b *testing.B) {
		for b.Loop() {
			if _, err := c.Put(b.Context(), "user:42", []byte("v")); err != nil {
				b.Fatal(err)
			}
		}
	})
}
