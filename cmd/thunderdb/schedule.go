package main

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

// backupFlags holds the flags of serve that configure scheduled backups.
type backupFlags struct {
	target      string
	every, keep time.Duration
}

// schedule validates the flags and returns the backup schedule, or nil if --backup was not given. runSchedule
// fills in the fields that depend on the node.
func (b *backupFlags) schedule() (*backup.Schedule, error) {
	switch {
	case b.every < time.Minute:
		return nil, fmt.Errorf("--backup-every %s: want at least 1m", b.every)
	case b.keep < 0:
		return nil, fmt.Errorf("--backup-keep %s: want a duration, or 0 to keep all backups", b.keep)
	case b.target == "":
		return nil, nil
	}
	to, err := backup.Open(b.target)
	if err != nil {
		return nil, fmt.Errorf("--backup: %w", err)
	}
	return &backup.Schedule{Target: to, Every: b.every, Keep: b.keep}, nil
}

// runSchedule waits until the node is ready, and then takes scheduled backups through its own HTTP API.
func runSchedule(ctx context.Context, schedule *backup.Schedule, s *server.Server, cfg *server.Config) {
	schedule.Logger = cfg.Logger.Named("backup")
	schedule.Connect = func() (*client.Client, error) { return connectOwn(s, cfg) }
	if s.AwaitReady(ctx) == nil {
		schedule.Node = s.Name()
		schedule.Run(ctx)
	}
}
