package testenv

import (
	"time"

	"github.com/redis/go-redis/v9"
)

// This file gives tests go-redis clients that wait for a slow machine. With its default timeouts of a
// few seconds, go-redis would fail a command or send it twice.

// ClientTimeout is how long a client waits for a connection or a reply. It exceeds the limits of a server in a test,
// so that a test sees the server's error.
const ClientTimeout = 5 * time.Minute

// Patient returns a copy of opts with all timeouts set to [ClientTimeout].
func Patient(opts *redis.Options) *redis.Options {
	patient := *opts
	patient.DialTimeout = ClientTimeout
	patient.ReadTimeout = ClientTimeout
	patient.WriteTimeout = ClientTimeout
	patient.PoolTimeout = ClientTimeout
	return &patient
}

// NewRedisClient is redis.NewClient with the options of [Patient].
func NewRedisClient(opts *redis.Options) *redis.Client { return redis.NewClient(Patient(opts)) }
