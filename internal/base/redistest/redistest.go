// Package redistest gives tests go-redis clients that wait for a slow machine. With its default timeouts of a
// few seconds, go-redis would fail a command or send it twice.
package redistest

import (
	"time"

	"github.com/redis/go-redis/v9"
)

// Timeout is how long a client waits for a connection or a reply. It exceeds the limits of a server in a test,
// so that a test sees the server's error.
const Timeout = 5 * time.Minute

// Patient returns a copy of opts with all timeouts set to [Timeout].
func Patient(opts *redis.Options) *redis.Options {
	patient := *opts
	patient.DialTimeout = Timeout
	patient.ReadTimeout = Timeout
	patient.WriteTimeout = Timeout
	patient.PoolTimeout = Timeout
	return &patient
}

// NewClient is redis.NewClient with the options of [Patient].
func NewClient(opts *redis.Options) *redis.Client { return redis.NewClient(Patient(opts)) }
