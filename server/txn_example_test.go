package server_test

import (
	"context"
	"fmt"
	"log"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

// Transfer 60 from one account to another, unless that would overdraw it.
func Example_transaction() {
	addr, stop := startServer() // a test node; use an address such as "10.0.0.7:8080"
	defer stop()
	ctx := context.Background()
	db, err := client.New(addr)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	if _, err := db.Put(ctx, "alice", []byte("100")); err != nil {
		log.Fatal(err)
	}
	for range 2 {
		result, err := db.Txn(ctx, client.Txn{
			If:   []client.Condition{client.IfAtLeast("alice", 60)},
			Then: []client.TxnOp{client.TxnAdd("alice", -60), client.TxnAdd("bob", 60)},
			Else: []client.TxnOp{client.TxnGet("alice")},
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("transferred: %t, alice has %s\n", result.Succeeded, result.Results[0].RawValue())
	}
	// Output:
	// transferred: true, alice has 40
	// transferred: false, alice has 40
}

// startServer runs a real node in this process.
func startServer() (addr string, stop func()) {
	node, err := server.New(server.Config{})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- node.Run(ctx) }()
	if err := node.AwaitReady(ctx); err != nil {
		log.Fatal(err)
	}
	return node.HTTPAddr(), func() { cancel(); <-stopped }
}
