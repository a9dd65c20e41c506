package client_test

import (
	"fmt"
	"net/http"
	"strings"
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

// BenchmarkRecords decodes a page of 50 JSON documents of 1 KB. A node sends a page of that size without a length.
func BenchmarkRecords(b *testing.B) {
	const count = 50
	document := "{" + strings.Repeat(`"field":"`+strings.Repeat("abcdefghij", 10)+`",`, 10) + `"last":1}`
	record := fmt.Sprintf(`{"key":"user6284781860667377211","etag":"\"18d0c1f2a3b4c5d6-0001\"","size":%d,"value":%q,"content_type":"application/json"}`,
		len(document), document)
	page := `{"keys":[` + strings.Repeat(record+",", count-1) + record + `],"cursor":"","complete":true,"sorted":true,"values":true}`
	c := answering(b, http.StatusOK, "application/json", page)
	b.SetBytes(int64(len(page)))
	b.ReportAllocs()
	for b.Loop() {
		size := 0
		for r, err := range c.Records(b.Context(), client.KeyRange{Start: "user"}, count) {
			if err != nil {
				b.Fatal(err)
			}
			size += len(r.RawValue())
		}
		if size != count*len(document) {
			b.Fatalf("got %d bytes of values, want %d", size, count*len(document))
		}
	}
}
