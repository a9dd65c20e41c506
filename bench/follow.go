package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/launch"
)

const followPatience = 5 * time.Minute

// followCommand measures how fast import --follow works off a burst of writes on three disk nodes, which is
// the highest rate that it keeps up with. docs/design/migration.md has the result.
func followCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	count := flags.Int("writes", 200_000, "the size of the burst")
	return func(ctx context.Context, r *report) error {
		if *count < 1 {
			return errors.New("--writes must be above 0")
		}
		target := onDisk(*program)
		target.staysEmpty = true
		source := redisServer("source", "--repl-diskless-sync-delay", "0", "--repl-backlog-size", "256mb")
		r.table("", "possible keys", "writes per second")
		for _, keys := range []int{1200, 1 << 30} {
			err := runAll(ctx, []*system{source, target}, func(both []*cluster) error {
				took, err := followBurst(ctx, both[0], both[1], mixedWrites(*count, keys))
				if err == nil {
					r.row(fmt.Sprint(keys), fmt.Sprintf("%.0f", float64(*count)/took.Seconds()))
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
}

func mixedWrites(count, keys int) (commands []args) {
	for range count {
		id := rand.N(keys)
		key := fmt.Sprint("key:", id)
		value := fmt.Sprint(rand.Int64(), strings.Repeat("x", 45))
		kinds := []args{{"INCR", key}, {"SET", key, value, "EX", 86400}, {"HSET", key, rand.N(4), value}}
		commands = append(commands, kinds[id%len(kinds)])
	}
	return commands
}

// followBurst returns the time until the follower has applied commands. It then verifies the copy.
func followBurst(ctx context.Context, source, target *cluster, commands []args) (time.Duration, error) {
	url := "redis://" + source.addr(0, clientPort)
	addr := target.addr(0, httpPort)
	logFile := target.path("follower", 0)
	follower := exec.CommandContext(ctx, target.program, "import", url, "--addr", addr, "--follow")
	if err := launch.Start(follower, logFile); err != nil {
		return 0, err
	}
	defer launch.Kill(follower)
	if err := await(ctx, func() error { return checkFollowing(logFile) }); err != nil {
		return 0, err
	}

	began := time.Now()
	if err := source.withRESP(func(conn *respClient) error { return replicate(ctx, conn, commands) }); err != nil {
		return 0, err
	}
	took := time.Since(began)

	if err := follower.Process.Signal(os.Interrupt); err != nil {
		return 0, err
	}
	if err := follower.Wait(); err != nil {
		return 0, fmt.Errorf("stop the follower: %w", err)
	}
	return took, command(ctx, target.program, "import", url, "--addr", addr, "--verify")
}

func checkFollowing(logFile string) error {
	output, err := os.ReadFile(logFile)
	if err == nil && !bytes.Contains(output, []byte("following")) {
		return fmt.Errorf("the import is not following:\n%s", output)
	}
	return err
}

// replicate runs commands, and waits until the server's only replica has acknowledged them.
func replicate(ctx context.Context, conn *respClient, commands []args) error {
	if err := conn.pipeline(commands...); err != nil {
		return err
	}
	written, err := replicationOffset(conn, "master_repl_offset:")
	if err != nil {
		return err
	}
	return launch.Await(ctx, 10*time.Millisecond, followPatience, func() error {
		applied, err := replicationOffset(conn, ",offset=")
		if err == nil && applied < written {
			return fmt.Errorf("the follower has acknowledged %d of %d bytes", applied, written)
		}
		return err
	})
}

// replicationOffset returns the number that follows a label in INFO.
func replicationOffset(conn *respClient, label string) (offset int64, _ error) {
	info, err := redis.String(conn.Do("INFO", "replication"))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(info, label)
	if _, err := fmt.Sscanf(rest, "%d", &offset); err != nil {
		return 0, fmt.Errorf("read %q from INFO: %w", label, err)
	}
	return offset, nil
}
