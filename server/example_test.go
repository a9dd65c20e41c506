package server_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

// Run a single in-memory node on free loopback ports.
func Example() {
	node, err := server.New(server.Config{})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- node.Run(ctx) }()
	if err := node.AwaitReady(ctx); err != nil {
		log.Fatal(err, <-ended)
	}

	db := node.Client()
	if _, err := db.Put(ctx, "greeting", []byte("good morning")); err != nil {
		log.Fatal(err)
	}
	item, err := db.Get(ctx, "greeting")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", item.Value)
	_, err = db.Get(ctx, "farewell")
	fmt.Println(errors.Is(err, client.ErrNotFound))

	stop()
	fmt.Println(<-ended)
	// Output:
	// good morning
	// true
	// <nil>
}

// Three nodes form a cluster: the first bootstraps it and the others join. The same code works
// across processes.
func Example_cluster() {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	var nodes []*server.Server
	for _, name := range []string{"n1", "n2", "n3"} {
		cfg := server.Config{Name: name}
		cfg.Store.URL = "memory"
		cfg.Store.Discard = true // all nodes stop together, so there is nowhere to drain to
		if len(nodes) > 0 {
			cfg.Cluster.Join = []string{nodes[0].GossipAddr()}
		}
		node, err := server.New(cfg)
		if err != nil {
			log.Fatal(err)
		}
		running.Go(func() {
			if err := node.Run(ctx); err != nil {
				log.Fatal(err)
			}
		})
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		if err := node.AwaitReady(ctx); err != nil {
			log.Fatal(err)
		}
	}

	// An acknowledged write is visible through every node.
	if _, err := nodes[0].Client().Put(ctx, "greeting", []byte("good morning")); err != nil {
		log.Fatal(err)
	}
	item, err := nodes[2].Client().Get(ctx, "greeting")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", item.Value)

	stop()
	running.Wait()
	// Output:
	// good morning
}
